package preflight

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
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestAdoptedClusterDoesNotOutgrowItsPodCIDR(t *testing.T) {
	for _, tc := range []struct {
		cidr    string
		joined  int
		blocked bool
	}{{"10.244.0.0/16", 1, false}, {"10.244.0.0/24", 1, true}, {"10.244.0.0/24", 2, false}} {
		c := clustertest.Addressed(t, "")
		c.Adopted, c.Network.PodRanges = true, []string{tc.cidr}
		hosts := map[string]facts.Host{}
		for i, h := range c.Nodes() {
			hosts[h.Name] = facts.Host{Kubernetes: facts.Kubernetes{Joined: i < tc.joined}}
		}
		if got := OutgrownPodRanges(c, hosts); (len(got) > 0) != tc.blocked {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}
