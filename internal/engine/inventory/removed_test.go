package inventory

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// storing returns the facts of a control plane host with an inventory, as a run sees them.
func storing(t *testing.T, stored facts.Inventory) map[string]facts.Host {
	c1 := member("c1", "x")
	c1.Inventory = &stored
	return CredibleFacts(clustertest.Model(t), map[string]facts.Host{"c1": c1})
}

func TestRemovedHostsStayBarred(t *testing.T) {
	c := clustertest.Model(t)
	leaving := facts.InventoryHost{Name: "leaving", Machine: "m1"}
	leavers := []facts.Leaver{{InventoryHost: leaving, Host: &facts.Host{}}}
	before := storing(t, facts.Inventory{Removed: []string{"reset", "w1"}, // w1 is in the cluster file again
		Hosts: []facts.InventoryHost{leaving, {Name: "dead", Machine: "m2", Left: true},
			{Name: "still-a-member", Machine: "m3"}, {Name: "never-reached", Left: true}}})

	var noBackup facts.Inventory
	want := []string{"dead", "leaving", "reset"}
	if got := Barred(c, before, noBackup, leavers); !slices.Equal(got, want) {
		t.Errorf("before the removal, Barred() = %q; want %q", got, want)
	}

	removal := []plan.Step{{Disruption: plan.Disruption{Leaves: "leaving"}}}
	after, _ := Desired(c, before, nil, leavers, removal)
	if got := Barred(c, storing(t, after), noBackup, nil); !slices.Equal(got, want) {
		t.Errorf("after the removal, Barred() = %q; want %q", got, want)
	}

	forgotten, _ := Desired(c, storing(t, after), []string{"dead"}, nil, nil)
	if got := Barred(c, storing(t, forgotten), noBackup, nil); !slices.Equal(got, want) {
		t.Errorf("after reset --forget, Barred() = %q; want %q", got, want)
	}
}

func TestOldestRemovedHostIsDroppedAtTheLimit(t *testing.T) {
	stored := facts.Inventory{Hosts: []facts.InventoryHost{{Name: "newest", Machine: "m1"}}}
	for i := range maxRemoved {
		stored.Removed = append(stored.Removed, fmt.Sprint("old", i))
	}

	got, _ := Desired(clustertest.Model(t), storing(t, stored), []string{"newest"}, nil, nil)
	if want := append(stored.Removed[1:], "newest"); !slices.Equal(got.Removed, want) {
		t.Errorf("%d names are kept, starting with %s; want %d, starting with %s", len(got.Removed), got.Removed[0],
			len(want), want[0])
	}
}
