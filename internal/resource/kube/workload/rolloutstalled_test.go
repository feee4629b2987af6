package workload_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestRolloutNotStalled(t *testing.T) {
	for _, c := range []struct {
		name, lastNode, newPod string
		replaces               bool
	}{
		{"a node is dead", "Unknown", "True", true},
		{"the controller is not stalled", "True", "True", false},
		{"the new Pod does not work", "Unknown", "False", false},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(`{apiVersion: apps/v1, kind: DaemonSet, spec: {selector: {matchLabels: {app: x}}},
 metadata: {namespace: x, name: x, uid: x, annotations: {deprecated.daemonset.template.generation: "2"}}}`)
		for i, on := range [][3]string{{"True", c.newPod, "2"}, {"True", "True", "1"}, {c.lastNode, "True", "1"}} {
			const ready = "status: {conditions: [{type: Ready, status: %q}]}}"
			a.Put(fmt.Sprintf("{apiVersion: v1, kind: Node, metadata: {name: n%d}, "+ready, i, on[0]))
			a.Put(fmt.Sprintf("{apiVersion: v1, kind: Pod, spec: {nodeName: n%d}, metadata: {namespace: x, name: p%d, "+
				"ownerReferences: [{uid: x, controller: true}], "+
				"labels: {app: x, pod-template-generation: %q}}, "+ready, i, i, on[2], on[1]))
		}

		a.Put("{apiVersion: v1, kind: Pod, spec: {nodeName: n0}, metadata: {namespace: x, name: copy, " +
			"labels: {app: x}}}")
		cure := workload.Rollout{API: api, Kind: "DaemonSet", Namespace: "x", Name: "x"}.
			Escalation(condition.Condition{}).Fix
		interrupted := make(chan struct{}) // interrupt as soon as Apply waits
		env.Interrupted = interrupted
		env.Progress = func(string) { close(interrupted) }
		if err := resource.Ensure(t.Context(), env, cure); (err != nil) != (c.newPod == "False") {
			t.Fatal(c.name, err)
		}

		for name, want := range map[string]bool{"p0": false, "p1": c.replaces, "p2": false, "copy": false} {
			pod := a.Object(kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: "x", Name: name})
			if gone := pod == nil || pod.GetDeletionTimestamp() != nil; gone != want {
				t.Errorf("%s: %s is deleted: %t", c.name, name, gone)
			}
		}
	}
}

// The policy enforcer does not run on nodes that are not in the cluster file.
func TestRolloutNotStalledBesideUnselectedNodes(t *testing.T) {
	type node struct {
		ready            string
		selected, hasPod bool
	}
	dead := node{ready: "Unknown", selected: true, hasPod: true}
	other := node{ready: "True"}
	for _, c := range []struct {
		name     string
		nodes    []node
		replaces bool
	}{
		{"a Ready node needs no Pod", []node{dead, other}, true},
		{"unselected nodes do not raise maxUnavailable", append(slices.Repeat([]node{other}, 12), dead), true},
		{"a dead node cannot delete its former Pod", []node{{ready: "Unknown", hasPod: true}}, true},
		{"a dead node without a Pod stalls nothing", []node{{ready: "Unknown"}}, false},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(`{apiVersion: apps/v1, kind: DaemonSet,
 spec: {selector: {matchLabels: {app: x}}, template: {spec: {nodeSelector: {selected: "true"}}}},
 metadata: {namespace: x, name: x, uid: x, annotations: {deprecated.daemonset.template.generation: "2"}}}`)
		working := node{ready: "True", selected: true, hasPod: true}
		for i, n := range append([]node{working}, c.nodes...) {
			const ready = "status: {conditions: [{type: Ready, status: %q}]}}"
			a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Node, metadata: {name: n%d, labels: {selected: "%t"}}, `+ready,
				i, n.selected, n.ready))
			if n.hasPod {
				a.Put(fmt.Sprintf("{apiVersion: v1, kind: Pod, spec: {nodeName: n%d}, metadata: {namespace: x, "+
					"name: p%d, ownerReferences: [{uid: x, controller: true}], "+
					`labels: {app: x, pod-template-generation: "1"}}, `+ready, i, i, "True"))
			}
		}

		cure := workload.RolloutNotStalled{Of: workload.Rollout{API: api, Kind: "DaemonSet", Namespace: "x", Name: "x"}}
		interrupted := make(chan struct{}) // interrupt as soon as Apply waits
		env.Interrupted = interrupted
		env.Progress = func(string) { close(interrupted) }
		if err := resource.Ensure(t.Context(), env, cure); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}

		pod := a.Object(kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: "x", Name: "p0"})
		if gone := pod == nil || pod.GetDeletionTimestamp() != nil; gone != c.replaces {
			t.Errorf("%s: the working node's outdated Pod is deleted: %t; want %t", c.name, gone, c.replaces)
		}
	}
}
