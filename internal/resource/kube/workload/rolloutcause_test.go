package workload_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// While a webhook rejects Pods, the rollout names it and offers no fix. Afterwards, the fix wakes the controller.
func TestRolloutWithRejectedPods(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	const daemons = "{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: x, name: x}, spec: {selector: " +
		"{matchLabels: {app: x}}, template: {spec: {}}}, " +
		"status: {desiredNumberScheduled: 1, currentNumberScheduled: %d}}"
	a.Put(fmt.Sprintf(daemons, 0))
	a.Put(fmt.Sprintf("{apiVersion: v1, kind: Event, metadata: {namespace: x, name: e}, type: Warning, reason: "+
		"FailedCreate, message: denied, involvedObject: {kind: DaemonSet, name: x}, lastTimestamp: %q}",
		env.Kernel.Now().Format(time.RFC3339)))
	kubeapitest.AddDeadWebhook(a, "/pods")
	p := workload.Rollout{API: api, Kind: "DaemonSet", Namespace: "x", Name: "x"}
	why, err := p.Check(t.Context(), env)
	const want = "0 of 1 Pods are up to date; new Pods are rejected by webhook dead.example.com"
	if err != nil || !strings.Contains(why.Message, want) || p.Escalation(why).Action != "" {
		t.Fatalf("with the webhook: %q, %v, %+v", why, err, p.Escalation(why))
	}

	patches := 0
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method == http.MethodPatch && strings.HasSuffix(r.URL.Path, "/daemonsets/x") {
			patches++
		}
		return nil
	})
	why, err = p.Check(t.Context(), env)
	if err != nil || !strings.HasSuffix(why.Message, "; DaemonSet x/x: FailedCreate: denied") {
		t.Fatalf("without the webhook: %q, %v", why, err)
	}
	env.Progress = func(string) { a.Put(fmt.Sprintf(daemons, 1)) } // the controller reacts
	err = resource.Ensure(t.Context(), env, p.Escalation(why).Fix)
	a.SetFailure(nil) // also orders the access to patches
	if err != nil || patches != 2 {
		t.Errorf("the fix patched the DaemonSet %d times: %v", patches, err)
	}
}

func TestRolloutNamesThePoliciesOfAnUnreadyPod(t *testing.T) {
	for _, c := range []struct {
		pod, phase, policy string
		named              bool
	}{
		{"", "Running", "podSelector: {}, policyTypes: [Egress]", true},
		{"", "Running", "podSelector: {}, policyTypes: [Ingress]", false},
		{"", "Running", "podSelector: {matchLabels: {app: other}}, policyTypes: [Egress]", false},
		{"", "Pending", "podSelector: {}, policyTypes: [Egress]", false},
		{"hostNetwork: true", "Running", "podSelector: {}, policyTypes: [Egress]", false},
	} {
		a, env, api := kubeapitest.Start(t)
		const metadata = "metadata: {namespace: x, name: x, labels: {app: x}}, "
		a.Put("{apiVersion: apps/v1, kind: Deployment, " + metadata + "spec: {selector: {matchLabels: {app: x}}}}")
		a.Put("{apiVersion: v1, kind: Pod, " + metadata + "spec: {" + c.pod + "}, status: {phase: " + c.phase + "}}")
		a.Put("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, " + metadata + "spec: {" + c.policy + "}}")

		why, err := workload.Rollout{API: api, Kind: "Deployment", Namespace: "x", Name: "x"}.Check(t.Context(), env)
		if err != nil || !why.Failed() || strings.Contains(why.Message, "NetworkPolicy x/x") != c.named {
			t.Errorf("Check() with %+v = %q, %v; want a failure that names the policy: %t", c, why, err, c.named)
		}
	}
}
