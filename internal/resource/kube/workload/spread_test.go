package workload_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestSpreadRolloutWithService(t *testing.T) {
	const (
		ready         = `{type: Ready, status: "True"}`
		unschedulable = `{type: PodScheduled, status: "False", reason: Unschedulable}`
		cordoned      = "spec: {unschedulable: true}"
		address       = "{ip: 192.0.2.200}"
	)
	for _, c := range []struct {
		name, node, first, second string
		available                 int
		ingress, why              string
	}{
		{"rolled out", "spec: {}", ready, ready, 2, address, ""},
		{"no address", "spec: {}", ready, ready, 2, "", "Service a/b has no external address"},
		{"a cordoned node", cordoned, ready, unschedulable, 1, address, ""},
		{"a cordoned node and no address", cordoned, ready, unschedulable, 1, "", "no external address"},
		{"a dead node", "status: {conditions: [{type: Ready, status: Unknown}]}", ready, unschedulable, 1, address, ""},
		{"all nodes are available", "spec: {}", ready, unschedulable, 1, address, "1 of 2 Pods are available"},
		{"no Pod is ready", cordoned, unschedulable, unschedulable, 0, address, "0 of 2 Pods are available"},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(fmt.Sprintf("{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: a, name: b}, "+
			"spec: {replicas: 2, selector: {matchLabels: {app: b}}}, "+
			"status: {replicas: 2, updatedReplicas: 2, availableReplicas: %d}}", c.available))
		a.Put("{apiVersion: v1, kind: Node, metadata: {name: m2}, " + c.node + "}")
		a.Put("{apiVersion: v1, kind: Service, metadata: {namespace: a, name: b}, status: {loadBalancer: {ingress: [" +
			c.ingress + "]}}}")

		for i, condition := range []string{c.first, c.second} {
			a.Put(fmt.Sprintf("{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p%d, labels: {app: b}}, "+
				"status: {conditions: [%s]}}", i, condition))
		}

		why, err := workload.Rollout{API: api, Kind: "Deployment", Namespace: "a", Name: "b", Spread: true,
			Service: "b"}.Check(t.Context(), env)
		if err != nil || !why.Failed() != (c.why == "") || !strings.Contains(why.Message, c.why) {
			t.Errorf("%s: got %q, %v; want %q", c.name, why, err, c.why)
		}
	}
}
