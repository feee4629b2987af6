package doctor

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// kernelLog is the request for recent errors in a host's kernel log.
var kernelLog = kernel.LogReport{Hours: kernelHours}

const (
	// etcdLogLines is the number of lines that are read from the end of an etcd member's log.
	etcdLogLines = 2000
	// slowSyncAge is how long a slow sync counts as evidence about the present.
	slowSyncAge = 2 * time.Minute
	// calicoVXLANPort is the UDP port of Calico's VXLAN tunnels.
	calicoVXLANPort = 4789
)

// witnessReports returns a function that lists the reports which collect evidence on a host. Firewall rules are read
// only at the ends of a failed connection between Pods.
func witnessReports(s *engine.Session, health status.Status) func(v1alpha1.Host) []resource.Report {
	hosts, _ := s.Facts()
	c := inventory.WithInternalAddresses(s.Cluster(), hosts)
	hasFailedConnection := map[string]bool{}
	for node, peers := range unreachedPeers(health.Findings) {
		hasFailedConnection[node] = true
		for _, peer := range peers {
			hasFailedConnection[peer] = true
		}
	}

	// Look for rules that drop the VXLAN port, the Pod CIDRs, or the addresses of the nodes at those ends.
	rules := firewall.DropRulesReport{Ports: []int{c.Network.Flannel.Port}}
	if c.Network.Plugin != v1alpha1.Flannel {
		rules.Ports = []int{calicoVXLANPort}
	}
	for _, cidr := range c.Network.PodRanges {
		p, _ := netip.ParsePrefix(cidr) // the cluster file was validated
		rules.Ranges = append(rules.Ranges, p)
	}

	for _, h := range c.Hosts {
		if !hasFailedConnection[h.Name] {
			continue
		}
		for _, a := range addressesOf(h) {
			rules.Ranges = append(rules.Ranges, netip.PrefixFrom(a, a.BitLen()))
		}
	}

	etcdClusters := c.EtcdClusters()
	return func(h v1alpha1.Host) []resource.Report {
		reports := []resource.Report{kernelLog}
		for _, e := range etcdClusters {
			if e.HasHost(h.Name) {
				reports = append(reports, container.LogReport{Name: e.Name, Lines: etcdLogLines})
			}
		}
		if hasFailedConnection[h.Name] {
			reports = append(reports, rules)
		}
		return reports
	}
}

// dropRules describes the firewall rules of a host that block Pod traffic.
func (v *surveyResult) dropRules(h v1alpha1.Host) (list []plan.Finding) {
	var rules []string
	_ = v.found[h.Name].Get(firewall.DropRulesReport{}, &rules) // diagnosis reports the error
	for _, rule := range rules {
		list = append(list, plan.Finding{Host: h.Name, Reason: condition.FirewallRule,
			Message: "a firewall rule blocks Pod traffic: " + rule})
	}
	return list
}

// slowSyncs describes the slow disk writes that the etcd members of a host logged recently.
func (v *surveyResult) slowSyncs(h v1alpha1.Host) (list []plan.Finding) {
	for _, name := range []string{facts.MainEtcd, facts.EventsEtcd} {
		var log container.LogFound
		_ = v.found[h.Name].Get(container.LogReport{Name: name}, &log) // without a log there is no evidence
		if n, longest := countSlowSyncs(log.Lines, v.hosts[h.Name].Clock.Add(-slowSyncAge)); n > 0 {
			message := fmt.Sprintf("%s logged %s in the last %.0f minutes; the longest took %s", name,
				words.Count(n, `"slow fdatasync" warning`), slowSyncAge.Minutes(), longest.Round(time.Millisecond))
			list = append(list, plan.Finding{Host: h.Name, Reason: condition.SlowSyncs, Message: message})
		}
	}
	return list
}

// countSlowSyncs counts the warnings that etcd logs for a sync of more than a second (server/storage/wal/wal.go). Its
// other warnings, such as "apply request took too long", also appear when the CPU or the network is slow.
func countSlowSyncs(log []string, since time.Time) (n int, longest time.Duration) {
	for _, line := range log {
		var entry struct{ TS, Msg, Took string }
		if !strings.Contains(line, "slow fdatasync") || json.Unmarshal([]byte(line), &entry) != nil {
			continue
		}
		at, err := time.Parse("2006-01-02T15:04:05.999999Z0700", entry.TS)
		if err == nil && entry.Msg == "slow fdatasync" && at.After(since) {
			took, _ := time.ParseDuration(entry.Took) // an unknown duration counts as 0
			n++
			longest = max(longest, took)
		}
	}
	return n, longest
}
