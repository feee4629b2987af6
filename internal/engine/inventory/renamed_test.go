package inventory

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// TestRenamed checks that a renamed machine is distinguished from other changes, and that a rename is refused if no
// other host could take over its role.
func TestRenamed(t *testing.T) {
	remembered := []facts.InventoryHost{
		{Name: "c1", Address: "10.0.0.1", Machine: "m1"}, {Name: "c2", Address: "10.0.0.2", Machine: "m2"},
		{Name: "w1", Address: "10.0.0.3", Machine: "m3"}, {Name: "w2", Address: "10.0.0.4", Machine: "m4"},
		{Name: "dead", Address: "10.0.0.5", Machine: "m5", Left: true},
	}

	for _, c := range []struct {
		name, hosts string            // "NAME ADDRESS MACHINE"; names that start with c are control planes
		want        map[string]string // old names, by new name
		refused     string
	}{
		{"nothing", "c1 1 m1, c2 2 m2, w1 3 m3, w2 4 m4", nil, ""},
		{"a worker", "c1 1 m1, c2 2 m2, w1 3 m3, w9 4 m4", map[string]string{"w9": "w2"}, ""},
		{"a worker with another address", "c1 1 m1, c2 2 m2, w1 3 m3, w9 9 m4", map[string]string{"w9": "w2"}, ""},
		{"a host that was removed while unreachable", "c1 1 m1, c2 2 m2, w1 3 m3, w2 4 m4, w9 5 m5",
			map[string]string{"w9": "dead"}, ""},
		{"another machine at the same address", "c1 1 m1, c2 2 m2, w1 3 m3, w9 4 m9", nil, ""},
		{"a new address alone", "c1 1 m1, c2 2 m2, w1 3 m3, w2 9 m4", nil, ""},
		{"addresses that were swapped", "c1 1 m1, c2 2 m2, w1 4 m3, w2 3 m4", nil, ""},
		{"a clone", "c1 1 m1, c2 2 m2, w1 3 m3, w2 4 m4, w9 9 m4", nil, ""},
		{"an unreachable host", "c1 1 m1, c2 2 m2, w1 3 m3, w9 4 -", nil, ""},
		{"a control plane", "c1 1 m1, c9 2 m2, w1 3 m3, w2 4 m4", map[string]string{"c9": "c2"}, ""},
		{"the only control plane", "c9 2 m2, w1 3 m3, w2 4 m4", map[string]string{"c9": "c2"}, "cannot rename " +
			"c2 to c9: a renamed host leaves the cluster and rejoins, and no other host would have the role " +
			"control-plane"},
		{"names that were swapped", "c1 1 m1, c2 2 m2, w2 3 m3, w1 4 m4", map[string]string{"w1": "w2", "w2": "w1"},
			"cannot rename w1 to w2: another host in the cluster file uses the old name"},
	} {
		t.Run(c.name, func(t *testing.T) {
			spec := &v1alpha1.Cluster{}
			hosts := map[string]facts.Host{"keeper": {Inventory: &facts.Inventory{Hosts: remembered}}}
			for line := range strings.SplitSeq(c.hosts, ", ") {
				h := strings.Fields(line)
				role := v1alpha1.Worker
				if h[0][0] == 'c' {
					role = v1alpha1.ControlPlane
				}
				spec.Hosts = append(spec.Hosts, v1alpha1.Host{Name: h[0], Address: "10.0.0." + h[1],
					Roles: []v1alpha1.Role{role}})
				if h[2] != "-" {
					hosts[h[0]] = facts.Host{Identity: facts.Identity{Machine: h[2], Cluster: "x"}}
				}
			}

			file := &cluster.Cluster{Cluster: spec}
			got := RenamedHosts(file, hosts, nil)
			for name, was := range got {
				if c.want[name] != was.Name || was.Left {
					t.Errorf("%s is %+v", name, was)
				}
			}

			if len(got) != len(c.want) {
				t.Errorf("got renamed hosts %+v", got)
			}
			rest, problems := WithoutRenamed(file, got)
			said := ""
			for _, p := range problems {
				said += p.Message + "\n"
				if !p.Blocks() || p.Host != "" || p.Loss != "" {
					t.Errorf("the finding does not block the whole plan, or can be overridden: %+v", p)
				}
			}

			if (c.refused == "") != (said == "") || !strings.Contains(said, c.refused) {
				t.Errorf("WithoutRenamed() reported %q; want %q", said, c.refused)
			}
			if len(rest.Hosts) != len(file.Hosts)-len(got) {
				t.Errorf("the remaining hosts are %+v", rest.Hosts)
			}
		})
	}
}
