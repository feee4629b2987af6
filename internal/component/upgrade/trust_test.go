package upgrade_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestWorkerDoesNotSelectThePatchVersion(t *testing.T) {
	in := runningAt(t, "v1.36.4", "kubernetesVersion: v1.37.1\n")
	w := upgrade.State{Cluster: in.Cluster, Hosts: in.Hosts, Bundles: []*bundle.Bundle{clustertest.Everything(),
		clustertest.EverythingOf("v1.36.8"), clustertest.EverythingOf("v1.36.4")}}
	w.Hosts["w1"] = facts.Host{Kubernetes: facts.Kubernetes{KubeletVersion: "v1.36.8"}}
	if got, _ := w.Stage(w.Bundles[0]); got.Bundle.Kubernetes != "v1.36.4" {
		t.Errorf("the first stage uses %s, want v1.36.4", got.Bundle.Kubernetes)
	}
}
