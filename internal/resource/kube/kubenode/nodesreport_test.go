package kubenode_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestNodesReport(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(
		`{apiVersion: v1, kind: Node, metadata: {name: w1, labels: {node-role.kubernetes.io/worker: ""}}, spec: {unschedulable: true}, status: {
		conditions: [{type: Ready, status: Unknown, reason: NodeStatusUnknown, message: silent}, {type: DiskPressure, status: "True"}]}}`)
	a.Put(
		`{apiVersion: v1, kind: Node, metadata: {name: cp1, labels: {node-role.kubernetes.io/control-plane: ""}}, status: {
		conditions: [{type: Ready, status: "True"}], nodeInfo: {kubeletVersion: v1.37.1, containerRuntimeVersion: "containerd://2.4.2"},
		addresses: [{type: Hostname, address: cp1}, {type: InternalIP, address: 10.0.0.11}]}}`)

	got, err := kubenode.NodesReport{API: api}.Look(t.Context(), env)
	want := []kubenode.NodeFound{
		{Name: "cp1", Ready: true, Kubelet: "v1.37.1", Runtime: "containerd://2.4.2", Addresses: []string{"10.0.0.11"},
			Roles: []string{"control-plane"}},
		{Name: "w1", Why: "NodeStatusUnknown: silent", Cordoned: true, Pressure: []string{"DiskPressure"},
			Roles: []string{"worker"}},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Look() = %+v, %v; want %+v", got, err, want)
	}

	a.SetReady("[-]etcd failed")
	env.Kube = nil
	if _, err := (kubenode.NodesReport{API: api}).Look(t.Context(), env); err == nil ||
		!strings.Contains(err.Error(), "etcd failed") {
		t.Errorf("without an API: %v", err)
	}
}
