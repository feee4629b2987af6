package assess

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestOnlyANewClusterMayNotBeAdopted(t *testing.T) {
	c := clustertest.Addressed(t, "")
	c.Adopted = true
	for name, state := range map[string]*facts.Kubernetes{"new": {}, "managed": {Formed: true},
		"kubeadm": {Joined: true}, "unreachable": nil} {
		hosts := map[string]facts.Host{}
		for _, h := range c.Hosts {
			if state != nil {
				hosts[h.Name] = facts.Host{Kubernetes: *state}
			}
		}
		if got := NothingAdopted(c, hosts); (len(got) > 0) != (name == "new") {
			t.Errorf("NothingAdopted() with %s hosts = %v; want a finding only for new hosts", name, got)
		}
	}
}

func TestAdoptedClusterDoesNotOutgrowItsPodCIDR(t *testing.T) {
	for _, tc := range []struct {
		cidr    string
		joined  []bool // the remaining nodes are unreachable
		blocked bool
	}{
		{"10.244.0.0/16", []bool{true, false, false}, false},
		{"10.244.0.0/24", []bool{true, false, false}, true},
		{"10.244.0.0/24", []bool{true, false}, true},
		{"10.244.0.0/24", []bool{true}, false},
		{"10.244.0.0/24", []bool{true, true, false}, false},
	} {
		c := clustertest.Addressed(t, "")
		c.Adopted = true
		c.Network.PodRanges = []string{tc.cidr}
		hosts := map[string]facts.Host{}
		for i, h := range c.Nodes()[:len(tc.joined)] {
			hosts[h.Name] = facts.Host{Kubernetes: facts.Kubernetes{Joined: tc.joined[i]}}
		}
		if got := OutgrownPodRanges(c, hosts); (len(got) > 0) != tc.blocked || (tc.blocked && got[0].Loss == "") {
			t.Errorf("OutgrownPodRanges(%s) with joined nodes %v = %v; want a finding with a loss: %t", tc.cidr,
				tc.joined, got, tc.blocked)
		}
	}
}
