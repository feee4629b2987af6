package kube

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Kind describes a kind of API object.
type Kind struct {
	APIVersion string // "apps/v1"
	Kind       string // "DaemonSet"
	Plural     string // "daemonsets", as in request paths
	Namespaced bool
	// Made is set if kubelets, controllers or users create most objects of this kind. Plans do not list them by label.
	Made bool
}

func (k Kind) resource() schema.GroupVersionResource {
	return schema.FromAPIVersionAndKind(k.APIVersion, k.Kind).GroupVersion().WithResource(k.Plural)
}

// kinds lists the kinds that every cluster needs, so that they cost no API discovery. Client.Kind finds the others.
var kinds = []Kind{
	{APIVersion: "v1", Kind: "Namespace", Plural: "namespaces"},
	{APIVersion: "v1", Kind: "Node", Plural: "nodes", Made: true},
	{APIVersion: "v1", Kind: "Pod", Plural: "pods", Namespaced: true, Made: true},
	{APIVersion: "v1", Kind: "Event", Plural: "events", Namespaced: true, Made: true},
	{APIVersion: "v1", Kind: "ServiceAccount", Plural: "serviceaccounts", Namespaced: true},
	{APIVersion: "v1", Kind: "ConfigMap", Plural: "configmaps", Namespaced: true},
	{APIVersion: "v1", Kind: "Secret", Plural: "secrets", Namespaced: true},
	{APIVersion: "v1", Kind: "Service", Plural: "services", Namespaced: true},
	{APIVersion: "apps/v1", Kind: "DaemonSet", Plural: "daemonsets", Namespaced: true},
	{APIVersion: "apps/v1", Kind: "Deployment", Plural: "deployments", Namespaced: true},
	{APIVersion: "apps/v1", Kind: "StatefulSet", Plural: "statefulsets", Namespaced: true},
	{APIVersion: "apps/v1", Kind: "ReplicaSet", Plural: "replicasets", Namespaced: true, Made: true},
	{APIVersion: "policy/v1", Kind: "PodDisruptionBudget", Plural: "poddisruptionbudgets", Namespaced: true},
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "Role", Plural: "roles", Namespaced: true},
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "RoleBinding", Plural: "rolebindings", Namespaced: true},
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRole", Plural: "clusterroles"},
	{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRoleBinding", Plural: "clusterrolebindings"},
	{APIVersion: "apiregistration.k8s.io/v1", Kind: "APIService", Plural: "apiservices"},
	{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition", Plural: "customresourcedefinitions"},
	{APIVersion: "certificates.k8s.io/v1", Kind: "CertificateSigningRequest", Plural: "certificatesigningrequests",
		Made: true},
	{APIVersion: "scheduling.k8s.io/v1", Kind: "PriorityClass", Plural: "priorityclasses"},
	{APIVersion: "admissionregistration.k8s.io/v1", Kind: "ValidatingAdmissionPolicy",
		Plural: "validatingadmissionpolicies"},
	{APIVersion: "admissionregistration.k8s.io/v1", Kind: "ValidatingAdmissionPolicyBinding",
		Plural: "validatingadmissionpolicybindings"},
	{APIVersion: "admissionregistration.k8s.io/v1", Kind: "ValidatingWebhookConfiguration",
		Plural: "validatingwebhookconfigurations", Made: true},
	{APIVersion: "admissionregistration.k8s.io/v1", Kind: "MutatingWebhookConfiguration",
		Plural: "mutatingwebhookconfigurations", Made: true},
	{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice", Plural: "endpointslices", Namespaced: true, Made: true},
	{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy", Plural: "networkpolicies", Namespaced: true},
	{APIVersion: "storage.k8s.io/v1", Kind: "VolumeAttachment", Plural: "volumeattachments", Made: true},
	{APIVersion: "crd.projectcalico.org/v1", Kind: "IPPool", Plural: "ippools", Made: true},
	{APIVersion: "coordination.k8s.io/v1", Kind: "Lease", Plural: "leases", Namespaced: true, Made: true},
	{APIVersion: "metrics.k8s.io/v1beta1", Kind: "NodeMetrics", Plural: "nodes", Made: true},
}

// Kinds returns all known kinds.
func Kinds() []Kind { return slices.Clone(kinds) }

// KindOf looks up a known kind.
func KindOf(apiVersion, kind string) (Kind, error) {
	for _, k := range kinds {
		if k.APIVersion == apiVersion && k.Kind == kind {
			return k, nil
		}
	}
	return Kind{}, fmt.Errorf("unknown kind %s in %s", kind, apiVersion)
}

// Ref identifies an object.
type Ref struct {
	APIVersion, Kind string
	Namespace        string // empty for cluster-scoped objects
	Name             string // empty for all objects of the kind
}

// RefOf returns the reference to an object.
func RefOf(u *unstructured.Unstructured) Ref {
	return Ref{u.GetAPIVersion(), u.GetKind(), u.GetNamespace(), u.GetName()}
}

// NodeRef returns the reference to a Node.
func NodeRef(name string) Ref { return Ref{APIVersion: "v1", Kind: "Node", Name: name} }

// NamespaceRef returns the reference to a Namespace.
func NamespaceRef(name string) Ref { return Ref{APIVersion: "v1", Kind: "Namespace", Name: name} }

// PodRef returns the reference to a Pod.
func PodRef(namespace, name string) Ref { return Ref{"v1", "Pod", namespace, name} }

// NameOf returns the namespace and name of a namespaced object: "default/web-1".
func NameOf(o metav1.Object) string { return o.GetNamespace() + "/" + o.GetName() }

// kindOf looks up an object's kind, and checks that the namespace fits its scope.
func (c *Client) kindOf(ctx context.Context, r Ref) (Kind, error) {
	k, err := c.Kind(ctx, r.APIVersion, r.Kind)
	switch {
	case err != nil:
		return Kind{}, err
	case k.Namespaced && r.Namespace == "" && r.Name != "":
		return Kind{}, fmt.Errorf("%s %q needs a namespace", r.Kind, r.Name)
	case !k.Namespaced && r.Namespace != "":
		return Kind{}, fmt.Errorf("%s %q is cluster-scoped and cannot be in a namespace (%s)", r.Kind, r.Name,
			r.Namespace)
	}
	return k, nil
}

// String returns the kind, namespace and name: "ConfigMap kube-system/coredns".
func (r Ref) String() string {
	if r.Namespace != "" {
		return r.Kind + " " + r.Namespace + "/" + r.Name
	}
	return r.Kind + " " + r.Name
}
