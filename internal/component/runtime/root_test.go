package runtime

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Moving the root is complete when the host's etcd responds again, regardless of the manifest version, because a new
// manifest is written later.
func TestMoveWaitsForEtcd(t *testing.T) {
	c := load(t, customized)
	f := server
	f.Kubernetes.Manifests = map[string]string{"etcd.yaml": "etcd:3"}
	answers := systemd.HTTPAnswers{Name: "etcd"}
	member := plan.Step{Disruption: plan.Disruption{Group: cluster.ControlPlanes},
		Order:  plan.Order{Provides: []plan.Goal{component.Member(c.MainEtcd(), "cp1")}},
		Health: plan.Health{Ensures: []resource.Probe{staticpod.Runs{Name: "etcd"}, answers}}}
	for before, want := range map[string][]resource.Probe{customized: nil, "": {answers}} {
		root, own := container.RootIn([]byte(containerdConfig(load(t, before).Cluster.Runtime, f, "pause", false)))
		if !own {
			t.Fatal("RootIn does not recognize the generated configuration")
		}
		f.Kubernetes.RuntimeRoot = root
		steps, warnings := Steps(component.Context{Cluster: c, Hosts: map[string]facts.Host{"cp1": f},
			Bundle: bundle.NewSet(testBundle())})
		got := plan.Wire(append(steps, member))[0].Inherited.Probes
		same := slices.EqualFunc(got, want, func(a, b resource.Probe) bool { return a.ID() == b.ID() })
		if !same || len(warnings) != len(want) {
			t.Errorf("from %q: the step waits for %v, with warnings %v", f.Kubernetes.RuntimeRoot, got, warnings)
		}
	}
}
