package inventory

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/agent"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/clustertest"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kernel"
)

func TestIdentify(t *testing.T) {
	clone := clustertest.HostInCluster("w2", "")
	clone.Identity.Machine = "machine of w1"
	for _, c := range []struct {
		name    string
		hosts   map[string]facts.Host
		id      string
		problem string // prefix of the first problem
		blocks  string // the host that the problem blocks; "" for all hosts
	}{
		{name: "a new cluster", hosts: map[string]facts.Host{"c1": clustertest.HostInCluster("c1", ""),
			"c2": clustertest.HostInCluster("c2", ""), "c3": clustertest.HostInCluster("c3", ""),
			"w1": clustertest.HostInCluster("w1", "")}, id: "fresh"},
		{name: "an existing cluster",
			hosts: map[string]facts.Host{"c1": clustertest.HostInCluster("c1", "x"), "c2": clustertest.HostInCluster("c2", "x"),
				"c3": clustertest.HostInCluster("c3", "x"), "w1": clustertest.HostInCluster("w1", "x")}, id: "x"},
		{name: "a partly created cluster",
			hosts: map[string]facts.Host{"c1": clustertest.HostInCluster("c1", ""), "c2": clustertest.HostInCluster("c2", "x"),
				"c3": clustertest.HostInCluster("c3", "")}, id: "x"},
		{name: "one reachable host has the ID", hosts: map[string]facts.Host{"c3": clustertest.HostInCluster("c3", "x")}, id: "x"},
		{name: "no host is reachable",
			problem: "cannot tell whether a cluster already exists: only 0 of 3 control-plane and etcd hosts are " +
				"reachable, and none of them belongs to a cluster"},
		{name: "most are reachable but have no ID",
			hosts: map[string]facts.Host{"c1": clustertest.HostInCluster("c1", ""), "c2": clustertest.HostInCluster("c2", "")},
			problem: "cannot tell whether a cluster already exists: only 2 of 3 control-plane and etcd hosts are " +
				"reachable, and none of them belongs to a cluster"},
		{name: "two clusters",
			hosts: map[string]facts.Host{"c1": clustertest.HostInCluster("c1", "x"), "c2": clustertest.HostInCluster("c2", "y"),
				"c3": clustertest.HostInCluster("c3", "x")},
			problem: "the control-plane and etcd hosts belong to different clusters: c1, c3 in cluster x; c2 " +
				"in cluster y"},
		{name: "a foreign worker",
			hosts: map[string]facts.Host{"c1": clustertest.HostInCluster("c1", "x"), "w1": clustertest.HostInCluster("w1", "y"),
				"w2": clustertest.HostInCluster("w2", "x")}, id: "x",
			problem: "w1: the host belongs to another cluster, called y (y)", blocks: "w1"},
		{name: "a clone", hosts: map[string]facts.Host{"c1": clustertest.HostInCluster("c1", "x"), "w1": clustertest.HostInCluster("w1", ""),
			"w2": clone}, id: "x",
			problem: "w2: this host and w1 have the same /etc/machine-id", blocks: "w2"},
	} {
		id, problems := Identify(clustertest.Model(t), c.hosts, "fresh")
		if id != c.id {
			t.Errorf("%s: got ID %q, want %q", c.name, id, c.id)
		}
		switch {
		case c.problem == "" && len(problems) > 0 || c.problem != "" && len(problems) != 1:
			t.Errorf("%s: %v", c.name, problems)
		case c.problem != "":
			if p := problems[0]; !strings.HasPrefix(p.String(), c.problem) || !p.Blocks || p.Host != c.blocks ||
				p.Remedy == "" {
				t.Errorf("%s: %+v", c.name, p)
			}
		}
	}
}

// The cluster ID is written first to the hosts from which later runs read it.
func TestIdentityComesFirstWhereItIsLearnt(t *testing.T) {
	c := clustertest.Model(t)
	steps := IdentitySteps(c, map[string]facts.Host{"c1": {}, "c2": {}, "w1": {}}, "x")
	got := map[string]string{}
	for _, s := range steps {
		waits := ""
		for _, r := range s.Requires {
			waits = fmt.Sprintf("%d of %v", r.Needed(), r.Of)
		}
		got[s.Host] = waits
	}
	if len(got) != 3 || got["c1"] != "" || got["c2"] != "" ||
		got["w1"] != "2 of [c1 identity c2 identity c3 identity]" {
		t.Errorf("%q", got)
	}
}

func names(i facts.Inventory) (all []string) {
	for _, h := range i.Hosts {
		all = append(all, h.Name+"/"+h.Machine)
	}
	return all
}

func TestInventory(t *testing.T) {
	c1, c2 := clustertest.HostInCluster("c1", "x"), clustertest.HostInCluster("c2", "x")
	c1.Inventory = &facts.Inventory{Hosts: []facts.InventoryHost{{Name: "c3", Address: "10.9.9.9", Machine: "m3"},
		{Name: "old1", Address: "10.0.0.9", Port: 2222, User: "admin"}}}
	c2.Inventory = &facts.Inventory{Hosts: []facts.InventoryHost{{Name: "old1", Machine: "mo1", Address: "10.0.0.9"},
		{Name: "old2", Machine: "mo2"}}}
	hosts := map[string]facts.Host{"c1": c1, "c2": c2, "w1": clustertest.HostInCluster("w1", "x")}
	all, problems := Desired(clustertest.Model(t), hosts, []string{"old2"}, nil, nil)
	// c3 is unreachable: its machine ID comes from the inventory, and its address from the file. c2 has the more
	// complete entry for old1.
	want := []string{"c1/machine of c1", "c2/machine of c2", "c3/m3", "old1/mo1", "w1/machine of w1", "w2/"}
	if !slices.Equal(names(all), want) || all.Hosts[2].Address != "10.0.0.3" ||
		!slices.Equal(all.Hosts[2].Roles, []string{"control-plane"}) {
		t.Errorf("%q: %+v", names(all), all.Hosts)
	}
	if len(problems) != 1 || problems[0].Blocks || !strings.Contains(problems[0].String(),
		`old1 is no longer in the cluster file`) {
		t.Errorf("%v", problems)
	}
	steps, err := Steps(clustertest.Model(t), hosts, nil, all, nil)
	if err != nil || len(steps) != 2 || steps[0].Host != "c1" || steps[1].Host != "c2" {
		t.Fatalf("%v, %v", steps, err)
	}
	f := steps[0].Resources[0].(files.File)
	var read facts.Inventory
	if err := json.Unmarshal(f.Content, &read); err != nil || !slices.Equal(names(read), want) || f.Mode != 0o600 {
		t.Errorf("%v, %q, %v", err, names(read), f.Mode)
	}
	// The inventory is stable, so nothing changes from run to run.
	again, _ := Desired(clustertest.Model(t), map[string]facts.Host{"c1": {Identity: c1.Identity, Inventory: &all}, "c2": c2,
		"w1": clustertest.HostInCluster("w1", "x")}, []string{"old2"}, nil, nil)
	if !slices.Equal(names(again), want) {
		t.Errorf("the next time: %q", names(again))
	}
}

// A renamed machine is recognized under its new name, even while it is unreachable.
func TestRenamedHostHasNotLeft(t *testing.T) {
	c1 := clustertest.HostInCluster("c1", "x")
	c1.Inventory = &facts.Inventory{Hosts: []facts.InventoryHost{
		{Name: "old1", Machine: "machine of w1"}, {Name: "old2", Machine: "machine of w2"},
		{Name: "w2", Machine: "machine of w2"}, {Name: "unseen"}}}
	all, problems := Desired(clustertest.Model(t), map[string]facts.Host{"c1": c1, "w1": clustertest.HostInCluster("w1", "x")}, nil, nil, nil)
	want := []string{"c1/machine of c1", "c2/", "c3/", "unseen/", "w1/machine of w1", "w2/machine of w2"}
	if !slices.Equal(names(all), want) || len(problems) != 1 ||
		!strings.Contains(problems[0].Remedy, "reset --forget unseen") {
		t.Errorf("%q, %v", names(all), problems)
	}
}

func TestOwnFilesAreNotTheUsers(t *testing.T) {
	for _, c := range []struct {
		path string
		ours resource.Resource
		free bool
	}{
		{"/etc/a", files.NewFile("/etc/a", "ours"), false},
		{"/etc/a", files.NewFile("/etc/b", "ours"), true},
		{"/etc/a", files.Link{Path: "/etc/a", Target: "/b"}, false},
		{"/etc/a", files.Directory{Path: "/etc/a"}, false},
		{"/etc/a/b", files.Directory{Path: "/etc/a"}, true},
		{"/etc/a", files.Block{Path: "/etc/a", Name: "x"}, false},
		{"/etc/a", kernel.SysctlFile{Path: "/etc/a"}, false},
		{"/opt/cni", files.Program{Name: "cni", Path: "/opt/cni", Commands: []string{"bridge"}}, false},
		{"/opt/bridge", files.Program{Name: "cni", Path: "/opt/cni", Commands: []string{"bridge"}}, false},
		{agent.InventoryFile, files.NewFile("/etc/b", "ours"), false},
		{agent.Dir + "/x", files.NewFile("/etc/b", "ours"), false},
	} {
		for _, first := range []bool{true, false} {
			m := clustertest.Model(t)
			m.Files = []cluster.File{{File: v1alpha1.File{Path: c.path}}, {File: v1alpha1.File{Path: "/etc/mine"}}}
			mine := files.NewFile("/etc/mine", "the user's")
			steps := []plan.Step{
				{StepID: plan.StepID{Host: "c1", Name: hostprep.Step},
					Resources: []resource.Resource{files.NewFile(c.path, "the user's"), mine}},
				{StepID: plan.StepID{Host: "c1", Name: "ours"}, Resources: []resource.Resource{c.ours}},
				{StepID: plan.StepID{Host: "c2", Name: hostprep.Step}, Resources: []resource.Resource{mine}},
			}
			if !first {
				slices.Reverse(steps)
			}
			steps, problems := all.DropConflictingFiles(m, steps)
			left := map[string]int{}
			for _, s := range steps {
				left[s.Host+" "+s.Name] = len(s.Resources)
			}
			users, told := 1, 1
			if c.free {
				users, told = 2, 0
			}
			if left["c1 ours"] != 1 || left["c1 "+hostprep.Step] != users || left["c2 "+hostprep.Step] != 1 ||
				len(problems) != told {
				t.Errorf("%s and %s: %v, %v", c.path, c.ours.ID(), left, problems)
			}
			if told == 1 && len(problems) == 1 && (problems[0].Host != "c1" || !problems[0].Blocks ||
				!strings.Contains(problems[0].Message, c.path)) {
				t.Errorf("%s and %s: %+v", c.path, c.ours.ID(), problems[0])
			}
			if err := plan.Check(steps, nil); err != nil {
				t.Error(err)
			}
		}
	}
}

// A briefly unreachable host keeps its recorded addresses. Otherwise its line would be removed from /etc/hosts on the
// other hosts.
func TestAddressesOfUnreachableHostsAreRemembered(t *testing.T) {
	m := clustertest.Model(t)
	for i := range m.Hosts {
		if m.Hosts[i].Name == "c3" || m.Hosts[i].Name == "w2" {
			m.Hosts[i].Address, m.Hosts[i].InternalAddresses = m.Hosts[i].Name+".example", nil
		}
	}
	addressesOf := func(c *cluster.Cluster, name string) string {
		return strings.Join(c.Host(name).InternalAddresses, " ")
	}
	c3 := clustertest.HostInCluster("c3", "x")
	c3.Addresses = []netip.Addr{netip.MustParseAddr("10.0.0.3"), netip.MustParseAddr("10.9.0.3"),
		netip.MustParseAddr("2001:db8::3")}
	hosts := map[string]facts.Host{"c1": clustertest.HostInCluster("c1", "x"), "c2": clustertest.HostInCluster("c2", "x"), "c3": c3}
	whole := WithInternalAddresses(m, hosts)
	if got := addressesOf(whole, "c3"); got != "10.0.0.3 2001:db8::3" {
		t.Errorf("c3 has %s", got)
	}
	known, _ := Desired(whole, hosts, nil, nil, nil)
	c1 := clustertest.HostInCluster("c1", "x")
	c1.Inventory = &known
	unreachable := map[string]facts.Host{"c1": c1, "c2": clustertest.HostInCluster("c2", "x")}
	whole = WithInternalAddresses(m, unreachable)
	if got := addressesOf(whole, "c3"); got != "10.0.0.3 2001:db8::3" {
		t.Errorf("when it is unreachable, c3 has %q", got)
	}
	if again, _ := Desired(whole, unreachable, nil, nil, nil); !slices.EqualFunc(again.Hosts, known.Hosts,
		func(a, b facts.InventoryHost) bool {
			return a.Name == b.Name && slices.Equal(a.InternalAddresses, b.InternalAddresses)
		}) {
		t.Errorf("the inventory then has %+v; want %+v", again.Hosts, known.Hosts)
	}
	if got := addressesOf(whole, "w2"); got != "" {
		t.Errorf("w2 was never reached, but has the address %s", got)
	}
	m.Host("c3").Address = "elsewhere.example"
	if got := addressesOf(WithInternalAddresses(m, unreachable), "c3"); got != "" {
		t.Errorf("c3 has moved, but still has the address %s", got)
	}
}

func TestGroups(t *testing.T) {
	for _, c := range []struct {
		role       v1alpha1.Role
		n          int
		atOnce     int
		minHealthy int
		stop       int
	}{
		{v1alpha1.ControlPlane, 1, 1, 0, 1}, {v1alpha1.ControlPlane, 2, 1, 1, 1}, {v1alpha1.ControlPlane, 3, 1, 2, 1},
		{v1alpha1.ControlPlane, 5, 1, 3, 1},
		{v1alpha1.Worker, 1, 1, 0, 1}, {v1alpha1.Worker, 19, 1, 0, 1}, {v1alpha1.Worker, 200, 20, 0, 10},
	} {
		m := clustertest.Model(t)
		m.Hosts = nil
		for i := range c.n {
			m.Hosts = append(m.Hosts, v1alpha1.Host{Name: fmt.Sprint("m", i), Roles: []v1alpha1.Role{c.role}})
		}
		all := all.Groups(m) // control planes are also the members of etcd
		for _, g := range all {
			if g.AtOnce != c.atOnce || g.MinHealthy != c.minHealthy || g.StopAfter != c.stop ||
				g.Canary != (c.role == v1alpha1.Worker) || len(g.Members) != c.n {
				t.Errorf("%d with the role %s: %+v", c.n, c.role, g)
			}
		}
		if len(all) != map[v1alpha1.Role]int{v1alpha1.ControlPlane: 2, v1alpha1.Worker: 1}[c.role] {
			t.Errorf("%d with the role %s are in %d groups", c.n, c.role, len(all))
		}
	}
}

// Members count toward the disruption limit of their own etcd cluster, whatever else their hosts run. Hosts that store
// only events do not count for the main etcd.
func TestGroupsOfMembers(t *testing.T) {
	m := clustertest.Model(t)
	m.Hosts = nil
	for name, roles := range map[string][]v1alpha1.Role{
		"cp1": {v1alpha1.ControlPlane}, "cp2": {v1alpha1.ControlPlane, v1alpha1.Etcd}, "cp3": {v1alpha1.ControlPlane,
			v1alpha1.Etcd}, "e1": {v1alpha1.Etcd}, "ev1": {v1alpha1.Etcd},
	} {
		m.Hosts = append(m.Hosts, v1alpha1.Host{Name: name, Roles: roles})
	}
	m.Etcd.Events.Hosts = []string{"ev1"}
	want := map[string]string{cluster.ControlPlanes: "cp1 cp2 cp3: 2", cluster.EtcdHosts: "e1 ev1: 1",
		cluster.MainMembers: "cp2 cp3 e1: 2", cluster.EventsMembers: "ev1: 0"}
	for _, g := range all.Groups(m) {
		slices.Sort(g.Members)
		if got := fmt.Sprintf("%s: %d", strings.Join(g.Members, " "), g.MinHealthy); got != want[g.Name] {
			t.Errorf("%s: %s, want %s", g.Name, got, want[g.Name])
		}
		delete(want, g.Name)
	}
	if len(want) > 0 {
		t.Errorf("missing groups: %v", want)
	}
}

func TestConditionsOnHostsThatAreMissing(t *testing.T) {
	gone := plan.StepID{Host: "gone", Name: "a"}
	here := plan.Step{StepID: plan.StepID{Host: "c1", Name: "a"}, Requires: []plan.Condition{plan.After(gone)}}
	steps := all.AddPlaceholders([]plan.Step{here, {StepID: plan.StepID{Host: "c1", Name: "b"}, Requires: here.Requires}},
		map[string]facts.Host{"c1": {}})
	if len(steps) != 3 || steps[2].StepID != gone || plan.Check(steps, nil) != nil {
		t.Errorf("%v", steps)
	}
	// A dependency on a missing step of a reachable host is still an error.
	if steps := all.AddPlaceholders([]plan.Step{here}, map[string]facts.Host{"c1": {}, "gone": {}}); plan.Check(steps,
		nil) == nil {
		t.Error("plan.Check accepts a condition on a missing step")
	}
}

func TestLocksAreTakenInTheOrderOfAddresses(t *testing.T) {
	all := []string{"b.example", "10.0.0.10", "10.0.0.9", "a.example", "fd00::1"}
	slices.SortFunc(all, fleet.compareAddresses)
	if got := strings.Join(all, " "); got != "10.0.0.9 10.0.0.10 fd00::1 a.example b.example" {
		t.Error(got)
	}
}
