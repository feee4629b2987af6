package monitoring

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: "fd00::11", roles: [control-plane]}
- {name: e1, address: "fd00::31", roles: [etcd]}
- {name: w1, address: "fd00::21", roles: [worker]}
network: {podRanges: ["fd00:1::/56"], serviceRanges: ["fd00:2::/112"]}
etcd: {events: {hosts: [cp1]}}
`

const on = "monitoring: {credentials: {username: prometheus, passwordFile: p}}\n"

// input returns the context for a cluster in which only the control plane node is reachable.
func input(t *testing.T, more string) component.Context {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file+more))
	if err != nil {
		t.Fatal(err)
	}
	image := bundle.Part{Kind: bundle.Image, Name: "kubewright.dev/" + bundle.HostImagePrefix + "haproxy:2"}
	return component.Context{Cluster: &cluster.Cluster{Cluster: spec, MonitoringPassword: "secret"},
		Hosts: map[string]facts.Host{"cp1": {}}, Bundle: bundle.NewSet(&bundle.Bundle{Parts: []bundle.Part{image}})}
}

func TestSteps(t *testing.T) {
	steps, problems := Steps(input(t, on))
	if err := plan.Check(steps, nil); err != nil {
		t.Error(err)
	}
	plantest.Golden(t, "ipv6", steps, problems)
}

func TestOlderBundle(t *testing.T) {
	for more, want := range map[string]int{"": 0, on: 1} {
		in := input(t, more)
		in.BundleOf(v1alpha1.Host{}).Parts = nil
		if steps, problems := Steps(in); len(steps) > 0 || len(problems) != want {
			t.Errorf("with %q: got %d steps, findings %v", more, len(steps), problems)
		}
	}
}

func TestPortIsOpenOnlyWhereThereAreMetrics(t *testing.T) {
	for more, want := range map[string]int{"": 0, on: 1, on + "kubeProxy: {disabled: true}": 0} {
		in := input(t, more)
		if got := ports(in, *in.Cluster.Host("w1")); len(got) != want {
			t.Errorf("with %q: the worker has ports %v", more, got)
		}
	}
}

func TestSubjectsFollowTheRoles(t *testing.T) {
	for _, c := range []struct{ host, more, want string }{
		{"cp1", "", "[certificates renewal installed rollout reboot backups]"},
		{"cp1", "backup: {disabled: true}", "[certificates renewal installed rollout reboot no-backups]"},
		{"e1", "", "[certificates renewal installed]"},
	} {
		model := input(t, on+c.more).Cluster
		if got := fmt.Sprint(subjects(model, *model.Host(c.host))); got != c.want {
			t.Errorf("with %q, %s exports %s; want %s", c.more, c.host, got, c.want)
		}
	}
}

func TestStatusRequiresTheProxyAndTheExporter(t *testing.T) {
	model := input(t, on).Cluster
	model.Hosts = append(model.Hosts,
		v1alpha1.Host{Name: "r1", Address: "fd00::41", Roles: []v1alpha1.Role{v1alpha1.RegistryRole}})
	for _, h := range model.Hosts {
		var got []string
		for _, p := range probes(model, h) {
			if unit, ok := p.(systemd.UnitActive); ok {
				got = append(got, unit.Name)
			}
		}

		want := []string{Unit, ExporterUnit}
		if h.Name == "w1" {
			want = []string{Unit}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the units that must be active on %s are %q; want %q", h.Name, got, want)
		}
	}
}
