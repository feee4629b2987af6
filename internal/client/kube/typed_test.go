package kube_test

import (
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
)

func TestTypedReadsSelectOnTheServer(t *testing.T) {
	a := start(t)
	a.Put(aPod)
	a.Put(budget("b", "1"))
	a.Put("{apiVersion: v1, kind: Node, metadata: {name: m1}, spec: {unschedulable: true, fromALaterVersion: 1}}")
	c := open(t, a)
	if node, err := c.Node(t.Context(), "m1", kube.Cached); err != nil || !node.Spec.Unschedulable {
		t.Errorf("Node = %v, %v", node, err)
	}
	if node, err := c.Node(t.Context(), "m2", kube.Current); node != nil || !kube.IsNotFound(err) {
		t.Errorf("missing Node = %v, %v", node, err)
	}

	if node, err := c.Node(t.Context(), "", kube.Current); err == nil {
		t.Errorf("Node without a name = %v", node)
	}
	if pods, err := c.Pods(t.Context(), "a", "app=x", kube.Cached); err != nil || len(pods) != 1 {
		t.Errorf("Pods = %v, %v", pods, err)
	}
	if all, err := c.Budgets(t.Context(), ""); err != nil || len(all) != 1 || all[0].Status.DisruptionsAllowed != 1 {
		t.Errorf("Budgets = %v, %v", all, err)
	}

	want := []string{
		"GET /api/v1/nodes/m1?resourceVersion=0&timeout=15s",
		"GET /api/v1/nodes/m2?timeout=15s",
		"GET /api/v1/namespaces/a/pods?labelSelector=app%3Dx&limit=500&resourceVersion=1&" +
			"resourceVersionMatch=NotOlderThan&timeout=15s",
		"GET /apis/policy/v1/poddisruptionbudgets?limit=500&timeout=15s",
	}
	if got := a.Requests(); !slices.Equal(got, want) {
		t.Errorf("requests = %q, want %q", got, want)
	}
}

func TestEachPodListsInPages(t *testing.T) {
	a := start(t)
	for i := range 501 {
		a.Put(fmt.Sprintf("{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p%d}, spec: {nodeName: m1}}", i))
	}

	names := map[string]bool{}
	err := open(t, a).EachPod(t.Context(), "spec.nodeName=m1", func(pod *corev1.Pod) { names[pod.Name] = true })
	if err != nil || len(names) != 501 {
		t.Errorf("got %d Pods, %v", len(names), err)
	}

	want := []string{
		"GET /api/v1/pods?fieldSelector=spec.nodeName%3Dm1&limit=500&timeout=15s",
		"GET /api/v1/pods?continue=500&fieldSelector=spec.nodeName%3Dm1&limit=500&timeout=15s",
	}
	if got := a.Requests(); !slices.Equal(got, want) {
		t.Errorf("requests = %q, want %q", got, want)
	}
}
