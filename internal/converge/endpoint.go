package converge

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// endpointProbeTime is the time limit for a host to check that the API responds at the endpoint.
	endpointProbeTime = 10 * time.Second
	// maxEndpointProbers limits how many hosts probe the endpoint for a plan; thousands would give the same result.
	// Status probes from all hosts.
	maxEndpointProbers = 5
)

// endpointProblems checks that one of the cluster's API servers responds at the external endpoint. It applies only to a
// running cluster, since no API server can respond before bootstrap.
func (s *Session) endpointProblems(ctx context.Context, c *cluster.Cluster,
	hosts map[string]facts.Host) ([]plan.Finding, error) {
	probers := endpointProbers(c, hosts)
	if len(probers) == 0 {
		return nil, nil
	}
	probe := loadbalancer.EndpointProbe(c)
	var mu sync.Mutex
	unhealthy := map[string]string{}
	err := s.fleet.each(ctx, func(m *member) {
		name := m.host.Name
		if !slices.Contains(probers, name) {
			return
		}
		limited, cancel := context.WithTimeout(ctx, endpointProbeTime)
		defer cancel()
		client, err := s.fleet.connected(limited, name)
		if err != nil {
			return // the host's own steps report the error
		}
		found, err := client.Check(limited, []resource.Probe{probe})
		why := found[probe.ID().String()]
		if found == nil && err != nil {
			why = err.Error()
		}
		if why != "" {
			mu.Lock()
			defer mu.Unlock()
			unhealthy[name] = why
		}
	})
	if err != nil {
		return nil, err
	}
	return unreachableEndpoint(c, probers, unhealthy), nil
}

// endpointProbers returns the hosts that probe an external endpoint. It prefers nodes that use the endpoint, because
// control planes may be unable to reach themselves through a load balancer that works for other hosts. It omits hosts
// that cannot verify the API server yet.
func endpointProbers(c *cluster.Cluster, hosts map[string]facts.Host) []string {
	if c.Endpoint.Kind != v1alpha1.ExternalEndpoint {
		return nil
	}
	var users, planes []string
	for _, h := range c.Nodes() {
		switch k := hosts[h.Name].Kubernetes; {
		case c.UsesEndpoint(h) && k.Joined:
			users = append(users, h.Name)
		case slices.Contains(h.Roles, v1alpha1.ControlPlane) && k.API:
			planes = append(planes, h.Name)
		}
	}
	switch {
	case len(planes) == 0: // no API server is running
		return nil
	case len(users) > 0:
		return users[:min(len(users), maxEndpointProbers)]
	}
	return planes[:1]
}

// unreachableEndpoint returns a finding if some hosts cannot reach the cluster's API servers through the endpoint.
func unreachableEndpoint(c *cluster.Cluster, asked []string, unhealthy map[string]string) []plan.Finding {
	var from []string
	why := ""
	for _, host := range asked {
		if unhealthy[host] != "" {
			from, why = append(from, host), unhealthy[host]
		}
	}
	if len(from) == 0 {
		return nil
	}
	return []plan.Finding{{
		Message: fmt.Sprintf("none of the cluster's API servers responds at the endpoint %s (probed from %s): %s",
			c.PublicAddress(), strings.Join(from, ", "), strings.TrimPrefix(why, c.PublicAddress()+": ")),
		Careful: true, // nodes that use the endpoint cannot reach the API
		Remedy: "Check that your load balancer is running and has the control planes as backends; \"kubewright " +
			"endpoint config\" prints a configuration for it",
	}}
}
