package operation

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
)

func TestOnlyAppliedSettingsNeedAReboot(t *testing.T) {
	const file = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: a\nnetwork: {mtu: 1300}\n" +
		"hosts: [{name: c1, address: 10.0.0.1, roles: [control-plane]}]\n"
	spec, err := v1alpha1.Parse("", []byte(file))
	if err != nil {
		t.Fatal(err)
	}

	var h facts.Host
	h.Identity.Cluster = "id"
	h.Kubernetes.Joined = true
	h.PodNetwork.Pods = []facts.PodGroup{{MTU: 1450}}
	v := engine.Snapshot{Cluster: &cluster.Cluster{Cluster: spec}, Hosts: map[string]facts.Host{"c1": h}}
	for applied, want := range map[string]int{file: 1, "another file": 0} {
		v.History.Revisions = []history.Revision{{File: history.FileName([]byte(applied)), Inputs: &history.Inputs{}}}
		request, notes, err := Reboot{Scope: facts.RebootNeeded, File: []byte(file)}.request(v)
		if err != nil || len(request.Hosts) != want || len(notes) != 1-want {
			t.Errorf("got %v, %v, %v; want %d hosts", request, notes, err, want)
		}
	}
}
