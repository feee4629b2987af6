package all_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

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

		groups := all.Groups(m) // control planes are also the members of etcd
		for _, g := range groups {
			if g.AtOnce != c.atOnce || g.MinHealthy != c.minHealthy || g.StopAfter != c.stop ||
				g.Canary != (c.role == v1alpha1.Worker) || len(g.Members) != c.n {
				t.Errorf("%d with the role %s: %+v", c.n, c.role, g)
			}
		}

		if len(groups) != map[v1alpha1.Role]int{v1alpha1.ControlPlane: 2, v1alpha1.Worker: 1}[c.role] {
			t.Errorf("%d with the role %s are in %d groups", c.n, c.role, len(groups))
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
