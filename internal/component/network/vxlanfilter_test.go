package network

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
)

func TestVXLANFilterWithPublicNodes(t *testing.T) {
	in := input(t, "network: {"+both+", flannel: {port: 4789}}\n")
	in.Cluster.Hosts[4].InternalAddresses = []string{"203.0.113.22", "2001:db8::22"} // w2, which is unreachable
	in.Running = true
	delete(in.Hosts, "cp2")
	delete(in.Hosts, "cp3")
	in.Hosts["w1"] = facts.Host{NoNftables: true}
	steps, findings := vxlanFilterSteps(in)
	plantest.Golden(t, "vxlan-filter", steps, findings)
}

func TestVXLANFilterChoosesHosts(t *testing.T) {
	publicPeers := facts.Host{PodNetwork: facts.PodNetwork{PublicPeers: true}}
	all := []string{"cp1", "cp2", "cp3", "w1"}
	for _, c := range []struct {
		name, more     string
		hosts          map[string]facts.Host
		filters, peers []string
		findings       int
	}{
		{name: "private addresses", filters: all},
		{name: "a worker speaks only for itself", hosts: map[string]facts.Host{"w1": publicPeers}, filters: all,
			peers: []string{"w1"}},
		{name: "a public Node outside the file", hosts: map[string]facts.Host{"cp1": publicPeers}, filters: all,
			peers: all},
		{name: "no nft", hosts: map[string]facts.Host{"w1": {Lacks: []string{facts.Nft}}}, filters: all[:3],
			findings: 1},
		{name: "host-gw", more: "network: {flannel: {backend: host-gw}}\n"},
		{name: "routed", more: "network: {plugin: routed}\n"},
	} {
		in := input(t, c.more)
		for name, f := range c.hosts {
			in.Hosts[name] = f
		}
		steps, findings := vxlanFilterSteps(in)
		for name, want := range map[string][]string{vxlanFilterStep: c.filters, vxlanPeersStep: c.peers} {
			named := lists.Filter(steps, func(s plan.Step) bool { return s.Name == name })
			if got := lists.Map(named, func(s plan.Step) string { return s.Host }); !slices.Equal(got, want) {
				t.Errorf("%s: the step %q runs on %q; want %q", c.name, name, got, want)
			}
		}
		if len(findings) != c.findings ||
			slices.ContainsFunc(findings, plan.Finding.Blocks) {
			t.Errorf("%s: findings = %v; want %d that do not block", c.name, findings, c.findings)
		}
	}
}
