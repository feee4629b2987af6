package workload_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// An apply that stopped after it drained the only usable node must not wait for Pods that need that node.
func TestRolloutDuringDrains(t *testing.T) {
	const (
		ours    = "annotations: {kubewright.dev/leaving: cordoned}"
		pending = `conditions: [{type: PodScheduled, status: "False", reason: Unschedulable}]`
		crashed = "containerStatuses: [{name: x, state: {waiting: {reason: CrashLoopBackOff}}}]"
	)
	for _, c := range []struct {
		name, node, pod string
		duringDrains    bool
		want            string
	}{
		{"drained by an apply", ours, pending, true, ""},
		{"as status sees it", ours, pending, false, "Unschedulable"},
		{"cordoned by a user", "", pending, true, "Unschedulable"},
		{"crash-looping", ours, crashed, true, "CrashLoopBackOff"},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put("{apiVersion: v1, kind: Node, metadata: {name: m1, " + c.node + "}, spec: {unschedulable: true}}")
		a.Put(`{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: a, name: b, generation: 1},
spec: {selector: {matchLabels: {app: b}}}, status: {observedGeneration: 1, replicas: 1, updatedReplicas: 1}}`)
		// The first Pod remains from a graceful node shutdown, and explains nothing.
		for name, status := range map[string]string{"p1": "phase: Failed, reason: Terminated", "p2": c.pod} {
			a.Put("{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: " + name + ", labels: {app: b}}, " +
				"status: {" + status + "}}")
		}

		why, err := workload.Rollout{API: api, Kind: "Deployment", Namespace: "a", Name: "b",
			DuringDrains: c.duringDrains}.Check(t.Context(), env)
		if err != nil || !strings.Contains(why.Message, c.want) || (c.want == "" && why.Failed()) {
			t.Errorf("%s: got %q, %v; want %q", c.name, why, err, c.want)
		}
	}
}
