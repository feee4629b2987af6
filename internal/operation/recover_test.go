package operation

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestWhoseMembersEnd(t *testing.T) {
	member := facts.Host{Kubernetes: facts.Kubernetes{Etcd: facts.Etcd{Data: true}}}
	begun := facts.Host{Kubernetes: facts.Kubernetes{Manifests: map[string]string{"etcd.yaml": "x"}}}
	left := member
	left.Kubernetes.Etcd.Members = []facts.EtcdMember{{Name: "c1"}, {Name: "older"}, {Name: ""}}
	for _, c := range []struct {
		name        string
		every       map[string]facts.Host
		leavers     []facts.Leaver
		ends        []string
		unreachable []string
	}{
		{"all others are unreachable", map[string]facts.Host{"c1": left}, nil, nil, []string{"c2", "c3", "older"}},
		{"one other is reachable", map[string]facts.Host{"c1": left, "c2": member, "w1": {}}, nil, []string{"c2"},
			[]string{"c3", "older"}},
		{"fresh machines", map[string]facts.Host{"c1": left, "c2": {}, "c3": begun, "older": {}}, nil, []string{"c3"},
			nil},
		{"hosts removed from the file", map[string]facts.Host{"c1": left, "c2": {}, "c3": {}, "older": member},
			[]facts.Leaver{
				{InventoryHost: facts.InventoryHost{Name: "older"}, Host: &member},
				{InventoryHost: facts.InventoryHost{Name: "plane", Roles: []string{"control-plane"}},
					Unreachable: "no route"},
				{InventoryHost: facts.InventoryHost{Name: "worker", Roles: []string{"worker"}},
					Unreachable: "no route"},
			}, []string{"older"}, []string{"plane"}},
	} {
		ends, unreachable := otherMemberHosts(clustertest.Model(t).MainEtcd(), c.every, "c1", c.leavers)
		if !slices.Equal(ends, c.ends) || !slices.Equal(unreachable, c.unreachable) {
			t.Errorf("%s: %q are stopped, %q are unreachable", c.name, ends, unreachable)
		}
	}
}
