package drain_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const webSet = "{apiVersion: apps/v1, kind: ReplicaSet, metadata: {namespace: default, name: x, uid: x}, " +
	"spec: {replicas: 2, selector: {matchLabels: {app: web}}}, status: {replicas: 2}}"

func replica(name, node string) string {
	return strings.Replace(testPod(name, "ReplicaSet", ", labels: {app: web}", ", restartPolicy: Always"),
		"m1", node, 1)
}

func TestDrainKeepsTheLastReplica(t *testing.T) {
	for _, replaced := range []bool{true, false} {
		a, env, api := kubeapitest.Start(t)
		for _, object := range []string{readyNode, webSet, replica("a", "m1"), replica("b", "m1")} {
			a.Put(object)
		}

		a.SetFailure(func(r *http.Request) *kubetest.Failure {
			if strings.HasSuffix(r.URL.Path, "/replicasets") ||
				(r.URL.Path == "/api/v1/pods" && !strings.Contains(r.URL.RawQuery, "spec.nodeName")) {
				t.Errorf("the drain reads other workloads: %s", r.URL)
			}
			return nil
		})

		var progress, warnings string
		env.Warn = func(m string) { warnings += m }
		env.Progress = func(m string) {
			progress += m
			if replaced {
				a.Put(replica("c", "m2"))
				a.Put(replica("d", "m2"))
			}
		}

		err := resource.Ensure(t.Context(), env, drain.Drain{API: api, Node: "m1", Timeout: 3 * time.Second})
		if err != nil || !strings.Contains(progress, "1 Pod is left on m1: default/a: stays until another replica") ||
			strings.Contains(warnings, "ReplicaSet default/x is interrupted") == replaced {
			t.Errorf("replaced %t: %v\nprogress: %s\nwarnings: %s", replaced, err, progress, warnings)
		}
	}
}

func TestPlanNamesWorkloadsWithOneReplica(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(readyNode)
	for i, name := range []string{"a", "b"} {
		a.Put(replica(name, "m1"))
		env.Memo = &resource.Memo{}
		d := drain.Drain{API: api, Node: "m1"}
		o, err := d.Observe(t.Context(), env)
		got := resourcetest.FormatChanges(d.Diff(o))
		if err != nil || strings.Contains(got, "one ready replica: ReplicaSet default/x → interrupted") != (i == 0) {
			t.Errorf("with %d replicas: %v\n%s", i+1, err, got)
		}
	}
}

func TestPlanNamesWhatTheDrainCannotMove(t *testing.T) {
	const (
		deployment = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {namespace: default, name: x, uid: x}, " +
			"spec: {replicas: 2, selector: {matchLabels: {app: web}}}, status: {replicas: 2, readyReplicas: 1}}"
		claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: default, name: data}, " +
			"spec: {accessModes: [ReadWriteOnce]}}"
		mounts = ", volumes: [{name: a, persistentVolumeClaim: {claimName: data}}]"
	)
	ofSet := strings.NewReplacer("ReplicaSet", "StatefulSet")
	standby := strings.Replace(ofSet.Replace(replica("b", "m2")), `"True"`, `"False"`, 1)

	for want, objects := range map[string][]string{
		"Pods that run to completion: default/a → stopped": {testPod("a", "Job", "", ", restartPolicy: Never")},
		"share a ReadWriteOnce claim: ReplicaSet default/x → interrupted": {claim,
			testPod("a", "ReplicaSet", "", mounts), testPod("b", "ReplicaSet", "", mounts)},
		"stops the drain (unless you pass --allow Interruption=default/x)": {deployment, standby,
			ofSet.Replace(replica("a", "m1"))},
	} {
		a, env, api := kubeapitest.Start(t)
		for _, object := range append(objects, readyNode) {
			a.Put(object)
		}
		env.Memo = &resource.Memo{}
		d := drain.Drain{API: api, Node: "m1", Returns: true}

		o, err := d.Observe(t.Context(), env)
		if got := resourcetest.FormatChanges(d.Diff(o)); err != nil || !strings.Contains(got, want) {
			t.Errorf("the plan is\n%s\nwith the error %v; want %q", got, err, want)
		}
	}
}

func TestTaintFollowsTheDrainOfPodsThatItRepels(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(readyNode)
	a.Put(testPod("stays", "", "", ", tolerations: [{key: gpu, operator: Exists}]"))
	a.Put(testPod("later", "", "", ", tolerations: [{key: gpu, operator: Exists, tolerationSeconds: 5}]"))
	a.Put(testPod("first-match", "", "",
		", tolerations: [{key: gpu, operator: Exists, tolerationSeconds: 5}, {operator: Exists}]"))
	d := drain.Drain{API: api, Node: "m1", TaintOnly: true, Taints: []kubenode.Taint{{Key: "gpu", Effect: "NoExecute"}}}
	if err := resource.Ensure(t.Context(), env, d); err != nil {
		t.Fatal(err)
	}

	for pod, want := range map[string]bool{"stays": true, "later": false, "first-match": false} {
		if stayed := a.Object(podRef(pod)) != nil; stayed != want {
			t.Errorf("the Pod %s has stayed: %t, want %t", pod, stayed, want)
		}
	}

	// After a kill, the former cluster file removes both kinds of taint.
	if _, err := (kubenode.Queue{API: api, Nodes: []string{"m1"}}).Look(t.Context(), env); err != nil {
		t.Fatal(err)
	}

	for _, want := range []int{2, 0} {
		if _, node, err := kubenode.Read(t.Context(), env, api, "m1"); err != nil || len(node.Spec.Taints) != want {
			t.Errorf("want %d taints: %v, %v", want, node, err)
		}
		if err := resource.Ensure(t.Context(), env, kubenode.Node{API: api, Name: "m1"}); err != nil {
			t.Fatal(err)
		}
	}
}
