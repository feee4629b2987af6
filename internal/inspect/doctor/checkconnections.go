package doctor

import (
	"context"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
)

const checkConnections = "connections"

// probeConnections tests the ports between all hosts, whereas a plan tests only those of new hosts.
func (v *surveyResult) probeConnections(ctx context.Context, s *engine.Session) []assess.Connection {
	return assess.ProbeConnections(assess.Connections(v.cluster, v.hosts, func(facts.Host) bool { return true }),
		func(reports map[string][]resource.Report) map[string]resource.Found {
			found, _ := s.Fleet().CollectReports(ctx, reports, surveyTime) // a lost host has no results
			return found
		})
}

// connectionChecks returns one check that sums up the tests of the ports between hosts, or none if the cluster has no
// connection to test.
func (v *surveyResult) connectionChecks() []Check {
	summary := words.Quantity(len(v.connections), "test of a port", "tests of ports") + " between hosts passed"
	// Hosts whose own firewall apply will open are not tested. A closed port would not show whether that firewall or
	// one in the network blocks it.
	var skipped []string
	for _, h := range v.cluster.Hosts {
		if assess.OpensFirewall(v.cluster, h, v.hosts[h.Name]) {
			skipped = append(skipped, h.Name)
		}
	}

	hasSkippedConnections := len(skipped) > 0 && len(v.hosts) >= 2
	if len(v.connections) == 0 && !hasSkippedConnections {
		return nil
	}
	if len(skipped) > 0 {
		summary += "; not tested behind firewalld or ufw: " + words.Join(skipped, 3)
	}

	c := pass(summary, unranked)
	if len(v.connections) == 0 {
		c = warn(condition.NotChecked, "the ports between the hosts cannot be tested behind firewalld or ufw",
			"Check that no security group or other firewall between the hosts blocks them")
	}
	failed := lists.Filter(v.connections, func(c assess.Connection) bool { return c.Failure != "" })
	if len(failed) > 0 {
		c = fail(condition.PortUnreachable, assess.DescribeClosed(failed), assess.ClosedRemedy)
	}
	c[0].Name = checkConnections
	return c
}
