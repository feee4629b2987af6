package upgrade_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/inventory"
)

// runningAt returns a cluster of three control planes and a worker, all at the given version.
func runningAt(t *testing.T, version, more string) all.Input {
	t.Helper()
	return alltest.InputFor(t, clustertest.PlanesFile+clustertest.WorkerFile+more, func(name string, f *facts.Host) {
		f.Kubernetes = facts.Kubernetes{Formed: true, KubeletVersion: version, API: name != "w1"}
		if f.Kubernetes.API {
			f.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": "kube-apiserver:" + version}
		}
	})
}

// stateOf returns the part of an input that determines the stage of an upgrade.
func stateOf(w all.Input) upgrade.State {
	return upgrade.State{Cluster: w.Cluster, Hosts: w.Hosts, Bundles: w.Bundles}
}

// contextOf returns the context of the components in the next stage of the upgrade to the wanted bundle.
func contextOf(w all.Input, wanted *bundle.Bundle) component.Context {
	stage, _ := stateOf(w).Stage(wanted)
	return component.Context{Cluster: w.Cluster, Hosts: w.Hosts, Running: inventory.Bootstrapped(w.Hosts),
		Bundle: bundle.NewSet(stage.Bundle), NextBundle: bundle.NewSet(stage.NextBundle)}
}
