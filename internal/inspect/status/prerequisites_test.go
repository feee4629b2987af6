package status

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

func TestStatusWithoutPlugin(t *testing.T) {
	w := newWorld(t)
	w.cluster.Network.Plugin = v1alpha1.NoPlugin
	w.cluster.Network.MTU = 1400
	for i := range w.nodes {
		w.nodes[i].Ready, w.nodes[i].Why = false, "reason:NetworkPluginNotReady"
	}

	w.addons["rollout Deployment kube-system/coredns"] = condition.New(condition.NotReady,
		"Deployment kube-system/coredns", "0 of 2 Pods are available")
	w.findsOnly(t, false, "Pod CIDR 10.244.0.0/16; Service CIDR 10.96.0.0/16; Pod MTU 1400\n")
	if s := w.look(); s.Nodes[0].State != Unhealthy {
		t.Errorf("a node without a plugin is %s", s.Nodes[0].State)
	}
	w.nodes[4].Why = "Kubelet stopped posting"
	w.addons["rollout Deployment kube-system/kubewright-approver"] = condition.New(condition.NotReady,
		"Deployment kube-system/kubewright-approver", "0 of 2 Pods are available")
	w.findsOnly(t, false, "Install it now", "Kubelet stopped posting", "approver")
}

func TestStatusWithoutCloudController(t *testing.T) {
	w := newWorld(t)
	w.cluster.CloudProvider = "external"
	w.nodes[3].Uninitialized = true
	w.findsOnly(t, false, "w1: no Pods are scheduled on the node")
	for i := range w.nodes {
		w.nodes[i].Uninitialized = true
	}
	w.findsOnly(t, false, "Install it now")
}
