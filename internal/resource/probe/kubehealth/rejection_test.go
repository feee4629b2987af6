package kubehealth

import (
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

func TestDryRunErrorsAreClassified(t *testing.T) {
	const policy = "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: "
	for message, want := range map[string]condition.Reason{
		failedCall: condition.WebhookFailed,
		`admission webhook "w" denied the request: failed calling webhook`:           condition.Denied,
		policy + "failed expression: false":                                          condition.Denied,
		policy + "failed to configure binding: no params found for policy binding":   condition.PolicyBroken,
		`violates PodSecurity "baseline:latest": host namespaces`:                    condition.Denied,
		`error looking up service account a/b: serviceaccount "b" not found`:         condition.DependencyMissing,
		"no PriorityClass with name high was found":                                  condition.DependencyMissing,
		"exceeded quota: q, requested: pods=1, used: pods=0, limited: pods=0":        condition.OverQuota,
		`User "kubernetes-admin" cannot patch resource "pods" in API group "" in ns`: condition.NotChecked,
	} {
		got := kube.Rejection(apierrors.NewForbidden(schema.GroupResource{}, "p", errors.New(message))).Reason
		if got != want {
			t.Errorf("%s: got %s, want %s", message, got, want)
		}
	}
	equal(t, kube.Rejection(apierrors.NewTimeoutError("slow", 0)).Reason, condition.NoResponse)
	equal(t, kube.Rejection(errors.New("connection refused")).Reason, condition.NotChecked)
}
