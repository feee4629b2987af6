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
