package kubetest

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// builtIn lists some kinds that every API server has, but that the client must discover.
var builtIn = []kube.Kind{
	{APIVersion: "v1", Kind: "PersistentVolume", Plural: "persistentvolumes"},
	{APIVersion: "v1", Kind: "PersistentVolumeClaim", Plural: "persistentvolumeclaims", Namespaced: true},
	{APIVersion: "batch/v1", Kind: "Job", Plural: "jobs", Namespaced: true},
	{APIVersion: "networking.k8s.io/v1", Kind: "Ingress", Plural: "ingresses", Namespaced: true},
	{APIVersion: "networking.k8s.io/v1", Kind: "IngressClass", Plural: "ingressclasses"},
	{APIVersion: "node.k8s.io/v1", Kind: "RuntimeClass", Plural: "runtimeclasses"},
	{APIVersion: "storage.k8s.io/v1", Kind: "StorageClass", Plural: "storageclasses"},
}

// kinds returns the served kinds. A stored CustomResourceDefinition is served at once. Objects are not converted
// between its versions.
func (a *API) kinds() []kube.Kind {
	kinds := slices.Concat(kube.Kinds(), builtIn)
	for r, crd := range a.objects {
		if r.Kind != "CustomResourceDefinition" {
			continue
		}

		field := fieldsByPath{Object: crd}.Get
		versions, _, _ := unstructured.NestedFieldNoCopy(crd, "spec", "versions")
		list, _ := versions.([]any)
		for _, item := range list {
			v, _ := item.(map[string]any)
			name, _ := v["name"].(string)
			kinds = append(kinds, kube.Kind{APIVersion: field("spec.group") + "/" + name,
				Kind: field("spec.names.kind"), Plural: field("spec.names.plural"),
				Namespaced: field("spec.scope") == "Namespaced"})
		}
	}
	return kinds
}

// discovery returns the discovery document for a path: the resources of a group version (/apis/apps/v1), or the
// versions of a group (/apis/apps). It returns nil if path names neither.
func (a *API) discovery(path string) map[string]any {
	name := strings.TrimPrefix(strings.TrimPrefix(path, "/apis/"), "/api/")
	var resources, versions []any
	for _, k := range a.kinds() {
		if k.APIVersion == name {
			resources = append(resources, map[string]any{"name": k.Plural, "kind": k.Kind, "namespaced": k.Namespaced},
				map[string]any{"name": k.Plural + "/status", "kind": k.Kind, "namespaced": k.Namespaced})
		}
		if strings.HasPrefix(k.APIVersion, name+"/") {
			versions = append(versions, map[string]any{"groupVersion": k.APIVersion})
		}
	}

	if len(resources)+len(versions) == 0 {
		return nil
	}
	return map[string]any{"resources": resources, "versions": versions}
}
