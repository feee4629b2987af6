package inventory

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

func names(i facts.Inventory) (all []string) {
	for _, h := range i.Hosts {
		all = append(all, h.Name+"/"+h.Machine)
	}
	return all
}

func TestInventory(t *testing.T) {
	c1 := member("c1", "x")
	c2 := member("c2", "x")
	c1.Inventory = &facts.Inventory{Hosts: []facts.InventoryHost{{Name: "c3", Address: "10.9.9.9", Machine: "m3"},
		{Name: "old1", Address: "10.0.0.9", Port: 2222, User: "admin"}}}
	c2.Inventory = &facts.Inventory{Hosts: []facts.InventoryHost{{Name: "old1", Machine: "mo1", Address: "10.0.0.9"},
		{Name: "old2", Machine: "mo2"}}}
	hosts := map[string]facts.Host{"c1": c1, "c2": c2, "w1": member("w1", "x")}
	all, problems := Desired(clustertest.Model(t), hosts, []string{"old2"}, nil, nil)

	// c3 is unreachable: its machine ID comes from the inventory, and its address from the file. c2 has the more
	// complete entry for old1.
	want := []string{"c1/machine of c1", "c2/machine of c2", "c3/m3", "old1/mo1", "w1/machine of w1", "w2/"}
	if !slices.Equal(names(all), want) || all.Hosts[2].Address != "10.0.0.3" ||
		!slices.Equal(all.Hosts[2].Roles, []string{"control-plane"}) {
		t.Errorf("Desired() = %q: %+v; want %q, with c3 a control plane at 10.0.0.3", names(all), all.Hosts, want)
	}
	if len(problems) != 1 || problems[0].Blocks() || !strings.Contains(problems[0].String(),
		`old1 is no longer in the cluster file`) {
		t.Errorf("Desired() found the problems %v; want one that does not block, about the removal of old1", problems)
	}

	steps, err := Steps(clustertest.Model(t), hosts, nil, all, nil)
	if err != nil || len(steps) != 2 || steps[0].Host != "c1" || steps[1].Host != "c2" {
		t.Fatalf("Steps() = %v, %v; want one step on c1 and one on c2", steps, err)
	}
	f := steps[0].Resources[0].(files.File)
	var read facts.Inventory
	if err := json.Unmarshal(f.Content, &read); err != nil || !slices.Equal(names(read), want) || f.Mode != 0o600 {
		t.Errorf("the inventory file has the hosts %q and mode %o (error: %v); want %q and mode 600",
			names(read), f.Mode, err, want)
	}

	// The inventory is stable, so nothing changes from run to run.
	again, _ := Desired(clustertest.Model(t), map[string]facts.Host{"c1": {Identity: c1.Identity, Inventory: &all},
		"c2": c2,
		"w1": member("w1", "x")}, []string{"old2"}, nil, nil)
	if !slices.Equal(names(again), want) {
		t.Errorf("the next time: %q", names(again))
	}
}

// A renamed machine is recognized under its new name, even while it is unreachable.
func TestRenamedHostHasNotLeft(t *testing.T) {
	c1 := member("c1", "x")
	c1.Inventory = &facts.Inventory{Hosts: []facts.InventoryHost{
		{Name: "old1", Machine: "machine of w1"}, {Name: "old2", Machine: "machine of w2"},
		{Name: "w2", Machine: "machine of w2"}, {Name: "unseen"}}}
	all, problems := Desired(clustertest.Model(t), map[string]facts.Host{"c1": c1, "w1": member("w1", "x")}, nil, nil,
		nil)
	want := []string{"c1/machine of c1", "c2/", "c3/", "unseen/", "w1/machine of w1", "w2/machine of w2"}
	if !slices.Equal(names(all), want) || len(problems) != 1 ||
		!strings.Contains(problems[0].Remedy, "reset --forget unseen") {
		t.Errorf("Desired() = %q, %v; want %q, and one problem that suggests forgetting unseen",
			names(all), problems, want)
	}
}
