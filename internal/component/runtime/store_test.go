package runtime

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

func TestCorruptStore(t *testing.T) {
	c := load(t, "")
	f := server
	f.Kubernetes.Runtime = "containerd"
	f.Kubernetes.RuntimeRoot = c.Cluster.Runtime.Root
	f.Kubernetes.Manifests = map[string]string{"etcd.yaml": "etcd:3"}

	member := plan.Step{
		Disruption: plan.Disruption{Group: cluster.ControlPlanes, Outages: []plan.Outage{{Service: "etcd"}}},
		Order:      plan.Order{Provides: []plan.Goal{component.Member(c.MainEtcd(), "cp1")}}}
	for _, want := range []struct {
		store          facts.RuntimeStore
		blocks, forced bool // whether the plan is blocked without and with --force
		remedy         string
	}{
		{facts.RuntimeStore{OnlyBundle: true}, false, false, `"kubewright apply" to`},
		{facts.RuntimeStore{}, true, false, `"kubewright apply --allow CorruptStore" to`},
		{facts.RuntimeStore{OnlyBundle: true, Sharing: []string{"moby"}}, true, true, "Reboot the host"},
	} {
		f.Kubernetes.Store = want.store
		f.Kubernetes.Store.Damage = "invalid database"
		steps, findings := Steps(component.Context{Cluster: c, Hosts: map[string]facts.Host{"cp1": f},
			Bundle: bundle.NewSet(testBundle())})
		if len(findings) != 1 || findings[0].Blocks() != want.blocks || findings[0].Override().Blocks() != want.forced {
			t.Errorf("%+v: the findings are %v", want.store, findings)
		}

		s := plan.Wire(append(steps, member))[0]
		if len(s.AllOutages()) != 1 || !slices.ContainsFunc(s.Resources, func(r resource.Resource) bool {
			rebuilt, ok := r.(containerd.StoreRebuilt)
			return ok && rebuilt.LosesImages != want.store.OnlyBundle
		}) {
			t.Errorf("%+v: the step has the outages %v and the resources %v", want.store, s.AllOutages(), s.Resources)
		}
		if got, _ := StoreHealth(c, c.Hosts[0], f); !strings.Contains(got.Remedy, want.remedy) {
			t.Errorf("%+v: status suggests %q", want.store, got.Remedy)
		}
	}

	f.Kubernetes.Runtime = "cri-o"
	if got, corrupt := StoreHealth(c, c.Hosts[0], f); !corrupt || strings.Contains(got.Remedy, "apply") {
		t.Errorf("for CRI-O, status suggests %q", got.Remedy)
	}
}
