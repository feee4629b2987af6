package providers

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
)

func TestPortsOfEntriesAreOpenOnNodesOnly(t *testing.T) {
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane, worker]}
- {name: e1, address: 10.0.0.31, roles: [etcd]}
manifests: [{name: a, path: a, ports: [8472/udp]}]
charts: [{name: b, chart: b, ports: [9962-9964/tcp, 80-80/tcp]}]
`))
	if err != nil {
		t.Fatal(err)
	}

	in := component.Context{Cluster: &cluster.Cluster{Cluster: spec}}
	if got := ports(in, spec.Hosts[0]); fmt.Sprint(got) != "[8472/udp 9962-9964/tcp 80/tcp]" || !got[0].Open {
		t.Errorf("got %#v on a node", got)
	}
	if got := ports(in, spec.Hosts[1]); len(got) > 0 {
		t.Errorf("got %v on an etcd host", got)
	}
}
