package workload_test

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// TestRolloutUnseen checks that the status of a restored Deployment is reset.
func TestRolloutUnseen(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(
		`{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: shop, name: web, uid: u1, generation: 3}, spec: {replicas: 2}, status: {observedGeneration: 3, replicas: 2, updatedReplicas: 2, availableReplicas: 2}}`)
	a.Put(
		`{apiVersion: apps/v1, kind: ReplicaSet, metadata: {namespace: shop, name: web-1, ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: u1}]}, status: {replicas: 2, availableReplicas: 2}}`)
	a.Put(
		`{apiVersion: apps/v1, kind: ReplicaSet, metadata: {namespace: shop, name: other}, status: {replicas: 1, availableReplicas: 1}}`)

	for _, name := range []string{"web-1-a", "web-1-b"} {
		a.Put(`{apiVersion: v1, kind: Pod, metadata: {namespace: shop, name: ` + name + `},
			status: {conditions: [{type: Ready, status: "True"}]}}`)
	}

	r := workload.RolloutUnseen{Of: workload.Rollout{API: api, Kind: "Deployment", Namespace: "shop", Name: "web"}}
	if why, err := r.Of.Check(t.Context(), env); err != nil || why.Failed() {
		t.Fatalf("the restored status is unhealthy: %s, %v", why, err)
	}

	for _, want := range []string{"status: from the backup → unknown", ""} {
		o, err := r.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(r.Diff(o)); err != nil || got != want {
			t.Fatalf("changes = %q, %v; want %q", got, err, want)
		}
		if err := r.Apply(t.Context(), env, resource.Observed{}); err != nil {
			t.Fatal(err)
		}
	}

	if why, err := r.Of.Check(t.Context(), env); err != nil || !why.Failed() {
		t.Errorf("the rollout still counts as healthy: %v", err)
	}
	for name, want := range map[string]int64{"web-1": 0, "other": 1} {
		o := a.Object(kube.Ref{APIVersion: "apps/v1", Kind: "ReplicaSet", Namespace: "shop", Name: name})
		if got, _, _ := unstructured.NestedInt64(o.Object, "status", "availableReplicas"); got != want {
			t.Errorf("%s has %d Pods; want %d", name, got, want)
		}
	}
}
