package testpod

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestPodGetsAPolicyOfItsOwn(t *testing.T) {
	const denyAll = "podSelector: {}, policyTypes: [Ingress, Egress]"
	for name, c := range map[string]struct {
		mode              PolicyMode
		userPolicy        string
		rejected, created bool
		openedBy          []string
	}{
		"not enforced": {userPolicy: denyAll},
		"not isolated": {mode: PolicyIfIsolated},
		"other Pods": {mode: PolicyIfIsolated,
			userPolicy: "podSelector: {matchLabels: {a: b}}, policyTypes: [Egress]"},
		"default deny": {mode: PolicyIfIsolated, userPolicy: denyAll, created: true},
		"server":       {mode: PolicyAlways, created: true},
		"rejected":     {mode: PolicyAlways, rejected: true},
		"DNS is allowed": {mode: PolicyAlways, userPolicy: denyAll + ", ingress: [{ports: [{port: 53}]}]",
			created: true},
		"open namespace": {mode: PolicyAlways, userPolicy: denyAll + ", ingress: [{from: [{podSelector: {}}]}]",
			created: true, openedBy: []string{"kube-system/user"}},
	} {
		t.Run(name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			if c.userPolicy != "" {
				a.Put("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, " +
					"metadata: {namespace: kube-system, name: user}, spec: {" + c.userPolicy + "}}")
			}
			a.SetFailure(func(r *http.Request) *kubetest.Failure {
				if c.rejected && r.Method == http.MethodPatch && strings.Contains(r.URL.Path, "/networkpolicies/") {
					return &kubetest.Failure{Code: http.StatusForbidden, Message: "exceeded quota"}
				}
				return nil
			})
			client, err := api.Open(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}
			if err := (Start{Name: "t"}).create(t.Context(), client); err != nil {
				t.Fatal(err)
			}

			state := createPolicy(t.Context(), client, "t", c.mode)
			if (state.Missing != "") != c.rejected || !slices.Equal(state.OpenedBy, c.openedBy) {
				t.Errorf("createPolicy() = %+v; want missing: %t, opened by %q", state, c.rejected, c.openedBy)
			}
			policy, err := client.Read[kube.NetworkPolicy](t.Context(), policyRef("t"))
			if (err == nil) != c.created {
				t.Fatalf("reading the policy: %v; want it to exist: %t", err, c.created)
			}
			if !c.created {
				return
			}

			pod, err := client.Read[corev1.Pod](t.Context(), podRef("t"))
			if err != nil {
				t.Fatal(err)
			}
			other := &corev1.Pod{Namespace: pod.Namespace, Labels: labelsOf("other")}
			if !policy.Isolates(pod, kube.Ingress) || policy.Isolates(other, kube.Ingress) {
				t.Errorf("the policy selects %v; want only the test's own Pod", policy.Spec.PodSelector)
			}
			if policy.Labels[kube.TestLabel] != "t" || len(policy.OwnerReferences) != 1 {
				t.Errorf("the policy's metadata is %+v; want the test label and an owner", policy.ObjectMeta)
			}

			if _, err := (Delete{API: api, Name: "t"}).Look(t.Context(), env); err != nil {
				t.Fatal(err)
			}
			if _, err := client.Get(t.Context(), policyRef("t")); !kube.IsNotFound(err) {
				t.Errorf("reading the policy after Delete: %v; want NotFound", err)
			}
		})
	}
}
