package all

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
)

func TestMachineThatReturnsUnderANewNameIsNoLongerBarred(t *testing.T) {
	gone := facts.InventoryHost{Name: "w1", Left: true}
	back := facts.InventoryHost{Name: "w2", Left: true}
	got := notReset(component.Context{Cluster: &cluster.Cluster{Cluster: &v1alpha1.Cluster{}},
		Hosts:   map[string]facts.Host{"cp1": {Inventory: &facts.Inventory{Hosts: []facts.InventoryHost{gone, back}}}},
		Leaving: []facts.Leaver{{InventoryHost: back, Renamed: "w3", Host: &facts.Host{}}}})
	if !slices.Equal(got, []string{"w1"}) {
		t.Errorf("got %q, want only w1", got)
	}
}
