// Package objectset compares, applies, awaits and prunes sets of API objects. Each set has an owner, which is a
// component or an entry of manifests, and a record in the cluster with the names and UIDs of its objects. Only a record
// proves ownership, and only Pruner deletes.
//
// A manifest consists of Entry, the probe Ready, and Leftovers. A component consists of Recorded, a kubeapi.Object for
// each object, and Pruned.
package objectset

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

// Object is an object of an entry.
type Object struct {
	// Ref has the entry's namespace if the object names none. It may therefore have a namespace although its kind is
	// cluster-scoped, which only the API server knows.
	Ref kube.Ref `json:"ref"`
	// Source is the object's file and line: "shop/web.yaml:12".
	Source string `json:"source"`
	// JSON is the whole object. It may hold secrets.
	JSON json.RawMessage `json:"json,omitempty"`
	// Encrypted is true if the object comes from an encrypted file. Any of its values may then be a secret.
	Encrypted bool `json:"encrypted,omitempty"`
}

// ObjectsOf returns the objects of an entry, or the reason why they are not all known.
func ObjectsOf(m application.Manifest) ([]Object, error) {
	if m.Err != nil {
		return nil, m.Err
	}

	var objects []Object
	for _, o := range m.Objects {
		var head struct {
			APIVersion string `json:"apiVersion"`
			Kind       string `json:"kind"`
			Metadata   struct {
				Name      string `json:"name"`
				Namespace string `json:"namespace"`
			} `json:"metadata"`
		}

		err := json.Unmarshal(o.JSON, &head)
		source := o.Source()
		r := kube.Ref{APIVersion: head.APIVersion, Kind: head.Kind, Name: head.Metadata.Name,
			Namespace: cmp.Or(head.Metadata.Namespace, m.Namespace, "default")}
		if err != nil || !addressable(r) {
			return nil, fmt.Errorf("%s: the object has no valid apiVersion, kind, name or namespace", source)
		}
		// Only the scope of built-in kinds is known without an API server.
		if k, err := kube.KindOf(r.APIVersion, r.Kind); err == nil && !k.Namespaced {
			r.Namespace = ""
		}
		objects = append(objects, Object{Ref: r, Source: source, JSON: o.JSON, Encrypted: o.EncryptedSum != nil})
	}
	return objects, nil
}

// addressable reports whether a request can name the object.
func addressable(r kube.Ref) bool {
	return r.APIVersion != "" && r.Kind != "" && r.Name != "" &&
		len(rest.IsValidPathSegmentName(r.Name))+len(rest.IsValidPathSegmentName(r.Namespace)) == 0
}

// identity distinguishes objects. All versions of an API group serve the same objects.
type identity struct {
	schema.GroupKind
	namespace, name string
}

func identityOf(r kube.Ref) identity { return identity{groupKind(r), r.Namespace, r.Name} }

func groupKind(r kube.Ref) schema.GroupKind {
	return schema.FromAPIVersionAndKind(r.APIVersion, r.Kind).GroupKind()
}

// kindName returns an object's kind with its group: "Deployment.apps", or "Secret" in the core group.
func kindName(r kube.Ref) string { return groupKind(r).String() }

// describe names an object in text that is safe to show.
func describe(r kube.Ref) string { return kube.OneLine(r.String()) }

// Kinds with their groups, as kindName returns them.
const (
	namespaceKind  = "Namespace"
	crdKind        = "CustomResourceDefinition.apiextensions.k8s.io"
	daemonSetKind  = "DaemonSet.apps"
	apiServiceKind = "APIService.apiregistration.k8s.io"
	jobKind        = "Job.batch"
	mutatingKind   = "MutatingWebhookConfiguration.admissionregistration.k8s.io"
	validatingKind = "ValidatingWebhookConfiguration.admissionregistration.k8s.io"
)

// kindOrder lists kinds in the order in which they are applied, so that objects exist before their users and before
// the webhooks that need them. All other kinds follow in the order of the files.
var kindOrder = []string{
	namespaceKind, crdKind,
	"PriorityClass.scheduling.k8s.io", "RuntimeClass.node.k8s.io", "StorageClass.storage.k8s.io",
	"IngressClass.networking.k8s.io", "ResourceQuota", "LimitRange", "NetworkPolicy.networking.k8s.io",
	"ServiceAccount", "Secret", "ConfigMap", "PersistentVolume", "PersistentVolumeClaim",
	"ClusterRole.rbac.authorization.k8s.io", "ClusterRoleBinding.rbac.authorization.k8s.io",
	"Role.rbac.authorization.k8s.io", "RoleBinding.rbac.authorization.k8s.io",
	"Service", daemonSetKind, "Deployment.apps", "StatefulSet.apps", jobKind, "CronJob.batch",
	apiServiceKind, mutatingKind, validatingKind,
}

// rank returns the position of an object's kind in kindOrder, or the length of that list.
func rank(r kube.Ref) int {
	if i := slices.Index(kindOrder, kindName(r)); i >= 0 {
		return i
	}
	return len(kindOrder)
}

// isDefinition reports whether an object is a Namespace or a CustomResourceDefinition. The API server cannot check
// other objects until these exist.
func isDefinition(r kube.Ref) bool { return kindName(r) == namespaceKind || kindName(r) == crdKind }

func isWebhookConfiguration(r kube.Ref) bool {
	return kindName(r) == mutatingKind || kindName(r) == validatingKind
}

// requestsAtOnce is the number of objects that are read or written concurrently.
const requestsAtOnce = 8

// concurrently calls do for 0 to n-1, and returns the first error. It starts no further calls after an error.
func concurrently(n int, do func(i int) error) error {
	var g errgroup.Group
	var failed atomic.Bool
	g.SetLimit(requestsAtOnce)
	for i := 0; i < n && !failed.Load(); i++ {
		g.Go(func() error {
			err := do(i)
			if err != nil {
				failed.Store(true)
			}
			return err
		})
	}
	return g.Wait()
}

// kindByKind calls do for each index of refs in order. Neighbours of the same kind are handled concurrently.
func kindByKind(refs []kube.Ref, do func(i int) error) error {
	for start, end := 0, 0; start < len(refs); start = end {
		for end < len(refs) && groupKind(refs[end]) == groupKind(refs[start]) {
			end++
		}
		if err := concurrently(end-start, func(i int) error { return do(start + i) }); err != nil {
			return err
		}
	}
	return nil
}

func refsOf(objects []Object) []kube.Ref {
	return lists.Map(objects, func(o Object) kube.Ref { return o.Ref })
}
