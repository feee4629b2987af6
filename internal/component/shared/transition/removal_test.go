package transition

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
)

func TestStopsAPIServer(t *testing.T) {
	spec, err := v1alpha1.Parse("cluster.yaml",
		[]byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:\n"+
			"- {name: cp1, address: 10.0.0.11, roles: [control-plane]}\n"+
			"- {name: w1, address: 10.0.0.21, roles: [worker]}\n"))
	if err != nil {
		t.Fatal(err)
	}

	plane := facts.Host{Kubernetes: facts.Kubernetes{Manifests: map[string]string{"kube-apiserver.yaml": "x",
		"etcd.yaml": "x"}}}
	leaver := func(name string, f *facts.Host) facts.Leaver {
		return facts.Leaver{InventoryHost: facts.InventoryHost{Name: name}, Host: f}
	}
	c := component.Context{
		Cluster: &cluster.Cluster{Cluster: spec}, Hosts: map[string]facts.Host{"cp1": plane, "w1": plane},
		Leaving: []facts.Leaver{leaver("cp8", &plane), leaver("cp9", nil), leaver("w9", &facts.Host{})},
	}

	for host, want := range map[string]bool{"cp1": false, "w1": true, "cp8": true, "cp9": false, "w9": false,
		"nobody": false} {
		if got := StopsAPIServer(c, host); got != want {
			t.Errorf("StopsAPIServer(%s) = %t", host, got)
		}
	}
}
