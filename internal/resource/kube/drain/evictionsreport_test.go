package drain_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// putDNSPod stores node m1 with the ready system Pod kube-system/dns-1.
func putDNSPod(a *kubetest.API) kube.Ref {
	a.Put(kubeapitest.Node)
	a.Put("{apiVersion: apps/v1, kind: ReplicaSet, metadata: {namespace: kube-system, name: dns}, spec: {template: " +
		"{spec: {}}}}")
	a.Put("{apiVersion: v1, kind: Pod, metadata: {namespace: kube-system, name: dns-1, ownerReferences: [{apiVersion: " +
		"apps/v1, kind: ReplicaSet, name: dns, controller: true}]}, spec: {nodeName: m1}, status: {phase: Running, " +
		"conditions: [{type: Ready, status: 'True'}]}}")
	return kube.PodRef("kube-system", "dns-1")
}

func TestEvictionsReport(t *testing.T) {
	for _, c := range []struct {
		name    string
		allowed []int // per budget
		webhook string
		nodes   []string
		want    string
	}{
		{name: "no obstacle", allowed: []int{1}},
		{name: "two budgets", allowed: []int{1, 1},
			want: "PodDisruptionBudgets kube-system/b0, kube-system/b1 select the same Pods"},
		{name: "on a node that is not drained", allowed: []int{1, 1}, nodes: []string{"m2"}},
		{name: "tight budget", allowed: []int{0}, want: "PodDisruptionBudget kube-system/b0 allows no evictions"},
		{name: "webhook on evictions", webhook: "/eviction", want: "evictions are rejected by webhook dead.example.com"},
		{name: "webhook on Pods", webhook: "/pods", want: "system Pods would be rejected by webhook dead.example.com"},
	} {
		a, env, api := kubeapitest.Start(t)
		pod := putDNSPod(a)
		for i, n := range c.allowed {
			a.Put(fmt.Sprintf("{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {namespace: kube-system, "+
				"name: b%d}, spec: {selector: {}}, status: {disruptionsAllowed: %d}}", i, n))
		}

		if c.webhook != "" {
			kubeapitest.AddDeadWebhook(a, c.webhook)
		}
		got, err := drain.EvictionsReport{API: api, Nodes: c.nodes}.Look(t.Context(), env)
		switch {
		case err != nil || a.Object(pod) == nil:
			t.Errorf("%s: the report failed or evicted the Pod: %v", c.name, err)
		case c.want == "" && len(got) == 0:
		case c.want == "" || len(got) != 1 || !strings.Contains(got[0].Cause, c.want) ||
			got[0].Pods != "kube-system/dns-1" || got[0].Irreplaceable != (c.webhook == "/pods"):
			t.Errorf("%s: got %v, want %q", c.name, got, c.want)
		}
	}
}

func TestDrainKeepsIrreplaceableSystemPods(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	pod := putDNSPod(a)
	kubeapitest.AddDeadWebhook(a, "/pods")
	drain := drain.Drain{API: api, Node: "m1", Timeout: time.Minute}
	o, err := drain.Observe(t.Context(), env)
	if got := fmt.Sprint(drain.Diff(o)); err != nil || !strings.Contains(got, "rejected by webhook dead.example.com") {
		t.Errorf("the plan is %s, %v", got, err)
	}

	// interrupt as soon as Apply waits
	waiting := *env
	interrupted := make(chan struct{})
	waiting.Interrupted = interrupted
	waiting.Progress = func(string) { close(interrupted) }
	err = resource.Ensure(t.Context(), &waiting, drain)
	if err == nil || !strings.Contains(err.Error(), "dns-1 must stay") || a.Object(pod) == nil ||
		a.Object(kube.NodeRef("m1")).Object["spec"] != nil {
		t.Errorf("the node was cordoned or drained: %v", err)
	}

	a.SetFailure(nil)
	if err := resource.Ensure(t.Context(), env, drain); err != nil || a.Object(pod) != nil {
		t.Errorf("without the webhook, the Pod stays: %v", err)
	}
}
