package objectset

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestObjectsThatArgoCDTracksByLabelAreKept(t *testing.T) {
	for _, c := range []struct{ label, manager, want string }{
		{"app.kubernetes.io/instance", "argocd-controller", "Argo CD manages it"},
		{"app.kubernetes.io/instance", "argocd-application-controller", "Argo CD manages it"},
		{"example.com/application", "argocd-controller", "Argo CD manages it"},
		{"argocd.argoproj.io/instance", "kubectl-label", "Argo CD manages it"},
		{"app.kubernetes.io/instance", fieldManager, ""}, // a rendered Helm chart
	} {
		var live unstructured.Unstructured
		live.SetLabels(map[string]string{c.label: "shop"})
		live.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: c.manager}})
		if got := keepReason(&live); got != c.want {
			t.Errorf("keepReason(label %s by %s) = %q; want %q", c.label, c.manager, got, c.want)
		}
	}
}
