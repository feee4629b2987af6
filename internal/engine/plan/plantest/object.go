package plantest

import (
	"bytes"
	"encoding/json"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// objectKinds maps the kinds that components create to a constructor for their Go type.
var objectKinds = map[metav1.TypeMeta]func() any{
	{APIVersion: "v1", Kind: "Namespace"}: func() any {
		return new(corev1.Namespace)
	},
	{APIVersion: "v1", Kind: "ServiceAccount"}: func() any {
		return new(corev1.ServiceAccount)
	},
	{APIVersion: "v1", Kind: "ConfigMap"}: func() any {
		return new(corev1.ConfigMap)
	},
	{APIVersion: "v1", Kind: "Secret"}:  func() any { return new(corev1.Secret) },
	{APIVersion: "v1", Kind: "Service"}: func() any { return new(corev1.Service) },
	{APIVersion: "apps/v1", Kind: "DaemonSet"}: func() any {
		return new(appsv1.DaemonSet)
	},
	{APIVersion: "apps/v1", Kind: "Deployment"}: func() any {
		return new(appsv1.Deployment)
	},
	{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"}: func() any {
		return new(policyv1.PodDisruptionBudget)
	},
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "Role"}: func() any { return new(rbacv1.Role) },
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "RoleBinding"}: func() any {
		return new(rbacv1.RoleBinding)
	},
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRole"}: func() any {
		return new(rbacv1.ClusterRole)
	},
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRoleBinding"}: func() any {
		return new(rbacv1.ClusterRoleBinding)
	},
	{APIVersion: "admissionregistration.k8s.io/v1", Kind: "ValidatingAdmissionPolicy"}: func() any {
		return new(admissionv1.ValidatingAdmissionPolicy)
	},
	{APIVersion: "admissionregistration.k8s.io/v1", Kind: "ValidatingAdmissionPolicyBinding"}: func() any {
		return new(admissionv1.ValidatingAdmissionPolicyBinding)
	},
	// The Go types of these kinds are in separate modules.
	{APIVersion: "metallb.io/v1beta1", Kind: "IPAddressPool"}:          func() any { return new(map[string]any) },
	{APIVersion: "metallb.io/v1beta1", Kind: "L2Advertisement"}:        func() any { return new(map[string]any) },
	{APIVersion: "metallb.io/v1beta1", Kind: "BGPAdvertisement"}:       func() any { return new(map[string]any) },
	{APIVersion: "metallb.io/v1beta2", Kind: "BGPPeer"}:                func() any { return new(map[string]any) },
	{APIVersion: "gateway.networking.k8s.io/v1", Kind: "GatewayClass"}: func() any { return new(map[string]any) },
	{APIVersion: "gateway.networking.k8s.io/v1", Kind: "Gateway"}:      func() any { return new(map[string]any) },
	{APIVersion: "crd.projectcalico.org/v1", Kind: "IPPool"}:           func() any { return new(map[string]any) },
	{APIVersion: "apiregistration.k8s.io/v1", Kind: "APIService"}:      func() any { return new(map[string]any) },
}

// checkObject fails the test if an object has unknown fields, or sets a status, which only the cluster may do.
func checkObject(t *testing.T, o kubeapi.Object) {
	t.Helper()
	var meta metav1.TypeMeta
	if err := json.Unmarshal(o.Object, &meta); err != nil {
		t.Fatal(err)
	}
	newObject, known := objectKinds[meta]
	if !known {
		t.Errorf("%s has a kind that is missing from objectKinds: %v", o.ID(), meta)
		return
	}

	decoder := json.NewDecoder(bytes.NewReader(o.Object))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(newObject()); err != nil {
		t.Errorf("%s does not match its API type: %v", o.ID(), err)
	}

	var fields map[string]any
	if err := json.Unmarshal(o.Object, &fields); err != nil {
		t.Fatal(err)
	}
	if _, hasStatus := fields["status"]; hasStatus {
		t.Errorf("%s has a status, which does not belong in the desired state", o.ID())
	}
}
