package workload_test

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// A skipped node excuses its own Pod, and no other.
func TestRolloutIgnoresSkippedNodes(t *testing.T) {
	for skipped, passes := range map[string]bool{"none": false, "m1": false, "m2": true, "tainted": false} {
		a, env, api := kubeapitest.Start(t)
		env.Skipped = []string{skipped}
		a.Put(`{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: b, uid: b, generation: 1},
			spec: {selector: {matchLabels: {app: b}}},
			status: {observedGeneration: 1, desiredNumberScheduled: 3, updatedNumberScheduled: 3, numberReady: 2}}`)
		a.Put(`{apiVersion: v1, kind: Node, metadata: {name: tainted}, spec: {taints: [{key: a, effect: NoSchedule}]}}`)

		for node, ready := range map[string]string{"m1": "True", "m2": "False", "m3": "True"} {
			a.Put(`{apiVersion: v1, kind: Node, metadata: {name: ` + node + `},
				status: {conditions: [{type: Ready, status: "True"}]}}`)
			a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: %s, labels: {app: b},
				ownerReferences: [{uid: b, controller: true}]}, spec: {nodeName: %[1]s},
				status: {conditions: [{type: Ready, status: %q}]}}`, node, ready))
		}

		why, err := workload.Rollout{API: api, Kind: "DaemonSet", Namespace: "a", Name: "b"}.Check(t.Context(), env)
		if err != nil || why.Failed() == passes || (!passes && why.Progress != 5) {
			t.Errorf("without %s: got %#v, %v", skipped, why, err)
		}
	}
}
