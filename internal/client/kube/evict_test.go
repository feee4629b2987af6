package kube_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
)

func pod(name, uid string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: name, UID: types.UID(uid)}}
}

func PodRef(name string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: "a", Name: name}
}

const (
	aPod = "{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p, uid: u1, labels: {app: x}}, spec: " +
		"{nodeName: m1}, status: {phase: Running}}"
	aBudget = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {namespace: a, name: NAME}, spec: " +
		"{selector: {matchLabels: {app: x}}}, status: {disruptionsAllowed: ALLOWED, desiredHealthy: 2, " +
		"currentHealthy: 2}}"
)

func budget(name, allowed string) string {
	return strings.NewReplacer("NAME", name, "ALLOWED", allowed).Replace(aBudget)
}

func TestEvict(t *testing.T) {
	for _, c := range []struct {
		name    string
		objects []string
		pod     *corev1.Pod
		gone    bool
		cause   string
		err     string
	}{
		{"no budget", []string{aPod}, pod("p", "u1"), true, "", ""},
		{"a budget that allows a disruption", []string{aPod, budget("b", "1")}, pod("p", "u1"), true, "", ""},
		{"a budget that allows none", []string{aPod, budget("b", "0")}, pod("p", "u1"), false,
			"The disruption budget b needs 2 healthy pods and has 2 currently", "would violate"},
		{"two budgets", []string{aPod, budget("b", "1"), budget("c", "1")}, pod("p", "u1"), false, "",
			"more than one PodDisruptionBudget"},
		{"a pending Pod", []string{strings.Replace(aPod, "Running", "Pending", 1), budget("b", "0")},
			pod("p", "u1"), true, "", ""},
		{"none", nil, pod("p", "u1"), true, "", ""},
		{"another Pod with the same name", []string{aPod}, pod("p", "u0"), false, "", ""},
		{"a Pod with a grace period",
			[]string{strings.Replace(aPod, "nodeName: m1", "terminationGracePeriodSeconds: 30", 1)}, pod("p", "u1"),
			false, "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := start(t)
			for _, o := range c.objects {
				a.Put(o)
			}

			err := open(t, a).Evict(t.Context(), c.pod)
			if (err != nil) != (c.err != "") ||
				(err != nil && !strings.Contains(err.Error(), c.err)) ||
				kube.BudgetCause(err) != c.cause {
				t.Errorf("error %v, budget cause %q", err, kube.BudgetCause(err))
			}
			if gone := a.Object(PodRef(c.pod.Name)) == nil; gone != c.gone {
				t.Errorf("the Pod is gone: %t", gone)
			}
			if r := a.Requests(); !slices.Equal(r, []string{"POST /api/v1/namespaces/a/pods/p/eviction?timeout=15s"}) {
				t.Errorf("requests = %q", r)
			}
		})
	}

	a := start(t)
	a.Put(aPod)
	a.SetFailure(func(*http.Request) *kubetest.Failure {
		return &kubetest.Failure{Code: 403, Reason: metav1.StatusReasonForbidden, Message: "a webhook says no"}
	})
	if err := open(t, a).Evict(t.Context(), pod("p", "u1")); err == nil || kube.BudgetCause(err) != "" {
		t.Errorf("forbidden eviction: %v", err)
	}
}

// A refused eviction returns immediately, regardless of Retry-After.
func TestEvictDoesNotWait(t *testing.T) {
	a := start(t)
	a.Put(aPod)
	a.SetFailure(func(*http.Request) *kubetest.Failure {
		return &kubetest.Failure{Code: 429, Reason: metav1.StatusReasonTooManyRequests, Message: "later",
			Details: &metav1.StatusDetails{RetryAfterSeconds: 1}}
	})
	if err := open(t, a).Evict(t.Context(), pod("p", "u1")); err == nil || !strings.Contains(err.Error(), "later") {
		t.Errorf("Evict() with status 429 = %v; want the server's message %q", err, "later")
	}
	if r := a.Requests(); len(r) != 1 {
		t.Errorf("requests = %q", r)
	}
}

func TestDeleteNow(t *testing.T) {
	for name, c := range map[string]struct {
		object string
		gone   bool
	}{
		"same UID": {aPod, true}, "a Pod with a grace period": {strings.Replace(aPod, "nodeName: m1",
			"terminationGracePeriodSeconds: 30", 1), true},
		"a Pod with a finalizer":         {strings.Replace(aPod, "uid: u1", "uid: u1, finalizers: [a.b/c]", 1), false},
		"another Pod with the same name": {strings.Replace(aPod, "u1", "u2", 1), false},
	} {
		a := start(t)
		a.Put(c.object)
		client := open(t, a)
		for range 2 {
			if err := client.DeleteNow(t.Context(), pod("p", "u1")); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
		if gone := a.Object(PodRef("p")) == nil; gone != c.gone {
			t.Errorf("%s: the Pod is gone: %t", name, gone)
		}
	}
}

func TestPodsOn(t *testing.T) {
	a := start(t)
	a.Put(aPod)
	a.Put(strings.NewReplacer("name: p", "name: q", "m1", "m2").Replace(aPod))
	a.Put(strings.NewReplacer("namespace: a, name: p", "namespace: b, name: r").Replace(aPod))
	list, err := open(t, a).PodsOn(t.Context(), "m1")
	var names []string
	for _, p := range list {
		names = append(names, kube.NameOf(p))
	}
	if err != nil || !slices.Equal(names, []string{"a/p", "b/r"}) {
		t.Errorf("on m1 there are %q, %v", names, err)
	}
}
