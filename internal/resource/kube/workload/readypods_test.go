package workload_test

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// podWithReadiness returns a Pod of the workload a/b.
func podWithReadiness(name, node, ready string) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: %s, labels: {app: b}},
		spec: {nodeName: %s}, status: {conditions: [{type: Ready, status: %q, reason: Probed}]}}`, name, node, ready)
}

func readyPod(name string) string { return podWithReadiness(name, "m1", "True") }

// TestOutdatedCounts covers workloads whose status claims that all Pods are available.
func TestOutdatedCounts(t *testing.T) {
	const lostNode = "{apiVersion: v1, kind: Node, metadata: {name: m2}, " +
		"status: {conditions: [{type: Ready, status: Unknown}]}}"
	ready := readyPod("p1")
	unready := podWithReadiness("p2", "m2", "False")
	for _, kind := range []string{"Deployment", "StatefulSet", "DaemonSet"} {
		status := "replicas: %[2]d, updatedReplicas: %[2]d, availableReplicas: %[2]d"
		if kind == "DaemonSet" {
			status = "desiredNumberScheduled: %[2]d, updatedNumberScheduled: %[2]d, numberReady: %[2]d, " +
				"numberAvailable: %[2]d"
		}

		for _, c := range []struct {
			name    string
			claimed int
			objects []string
			why     string
		}{
			{"the Pods agree", 2, []string{ready, readyPod("p2")}, ""},
			{"a Pod is not ready", 2, []string{ready, unready},
				kind + " a/b: 1 of 2 Pods are available; Pod p2 on m2: Probed"},
			{"a Pod was deleted", 2, []string{ready}, kind + " a/b: 1 of 2 Pods are available"},
			{"a Pod's node is unreachable", 2, []string{ready, unready, lostNode}, ""},
			{"at the limit", 100, []string{ready}, kind + " a/b: 1 of 100 Pods are available"},
			{"too many Pods to list", 101, []string{ready}, ""},
		} {
			t.Run(kind+"/"+c.name, func(t *testing.T) {
				a, env, api := kubeapitest.Start(t)
				a.Put(fmt.Sprintf("{apiVersion: apps/v1, kind: %[1]s, metadata: {namespace: a, name: b}, "+
					"spec: {replicas: %[2]d, selector: {matchLabels: {app: b}}}, status: {"+status+"}}", kind, c.claimed))
				for _, o := range c.objects {
					a.Put(o)
				}
				why, err := workload.Rollout{API: api, Kind: kind, Namespace: "a", Name: "b"}.Check(t.Context(), env)
				if err != nil || why.Message != c.why {
					t.Errorf("got %q, %v; want %q", why, err, c.why)
				}
			})
		}
	}
}
