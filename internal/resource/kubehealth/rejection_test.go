package kubehealth

import (
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

func TestCauseOf(t *testing.T) {
	const policy = "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: "
	for message, want := range map[string]Cause{
		failedCall: WebhookFailed,
		`admission webhook "w" denied the request: failed calling webhook`:           Denied,
		policy + "failed expression: false":                                          Denied,
		policy + "failed to configure binding: no params found for policy binding":   PolicyBroken,
		`violates PodSecurity "baseline:latest": host namespaces`:                    Denied,
		`error looking up service account a/b: serviceaccount "b" not found`:         DependencyMissing,
		"no PriorityClass with name high was found":                                  DependencyMissing,
		"exceeded quota: q, requested: pods=1, used: pods=0, limited: pods=0":        OverQuota,
		`User "kubernetes-admin" cannot patch resource "pods" in API group "" in ns`: Inconclusive,
	} {
		if got := causeOf(apierrors.NewForbidden(schema.GroupResource{}, "p", errors.New(message))); got != want {
			t.Errorf("%s: got %s, want %s", message, got, want)
		}
	}
	equal(t, causeOf(apierrors.NewTimeoutError("slow", 0)), TimedOut)
	equal(t, causeOf(errors.New("connection refused")), Inconclusive)
}
