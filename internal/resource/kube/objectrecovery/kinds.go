package objectrecovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
)

// Kinds with their groups, as kindOf returns them.
const (
	namespaceKind      = "Namespace"
	accountKind        = "ServiceAccount"
	secretKind         = "Secret"
	configMapKind      = "ConfigMap"
	claimKind          = "PersistentVolumeClaim"
	volumeKind         = "PersistentVolume"
	serviceKind        = "Service"
	podKind            = "Pod"
	jobKind            = "Job.batch"
	statefulSetKind    = "StatefulSet.apps"
	roleBindingKind    = "RoleBinding.rbac.authorization.k8s.io"
	otherKinds         = "*"
	definitionsVersion = "apiextensions.k8s.io/v1"
)

// kindOf returns an object's kind with its group: "Deployment.apps", or "Secret" in the core group.
func kindOf(r kube.Ref) string {
	return schema.FromAPIVersionAndKind(r.APIVersion, r.Kind).GroupKind().String()
}

// kindOrder lists kinds in the order of their creation. Objects with data come before the operators' resources that
// would generate new data, and policies come before Pods. A new ResourceQuota rejects objects until its usage has been
// computed.
var kindOrder = []string{
	namespaceKind, accountKind, secretKind, configMapKind, claimKind, serviceKind, otherKinds,
	"DaemonSet.apps", "Deployment.apps", "ReplicaSet.apps", "ReplicationController", statefulSetKind, jobKind,
	"CronJob.batch", podKind, "ResourceQuota",
}

func rank(r kube.Ref) int {
	if i := slices.Index(kindOrder, kindOf(r)); i >= 0 {
		return i
	}
	return slices.Index(kindOrder, otherKinds)
}

// definition holds the fields of a CustomResourceDefinition that name its kind.
type definition struct {
	Spec struct {
		Group string `json:"group"`
		Scope string `json:"scope"`
		Names struct {
			Kind       string   `json:"kind"`
			Plural     string   `json:"plural"`
			Singular   string   `json:"singular"`
			ShortNames []string `json:"shortNames"`
		} `json:"names"`
		Versions []struct {
			Name    string `json:"name"`
			Served  bool   `json:"served"`
			Storage bool   `json:"storage"`
		} `json:"versions"`
	} `json:"spec"`
}

// resource returns the defined resource, without a version if none is served. It prefers the storage version, because
// the conversion webhook for the others may have been deleted too.
func (d definition) resource() metav1.APIResource {
	names := d.Spec.Names
	r := metav1.APIResource{Group: d.Spec.Group, Kind: names.Kind, Name: names.Plural, SingularName: names.Singular,
		ShortNames: names.ShortNames, Namespaced: d.Spec.Scope == "Namespaced"}
	for _, v := range d.Spec.Versions {
		if v.Served && (v.Storage || r.Version == "") {
			r.Version = v.Name
		}
	}
	return r
}

// storedResources returns each kind of which a backup can hold objects, in one version. Aggregated APIs store their
// objects elsewhere.
func storedResources(ctx context.Context, backup *kube.Client) ([]metav1.APIResource, error) {
	builtIn, err := backup.BuiltInResources(ctx)
	if err != nil {
		return nil, err
	}

	var resources []metav1.APIResource
	known := map[schema.GroupKind]bool{{Group: "events.k8s.io", Kind: "Event"}: true} // the core group has the same
	for _, r := range builtIn {
		kind := schema.GroupKind{Group: r.Group, Kind: r.Kind}
		if !known[kind] && slices.Contains(r.Verbs, "list") && slices.Contains(r.Verbs, "create") {
			known[kind] = true
			resources = append(resources, r)
		}
	}

	definitions := kube.Ref{APIVersion: definitionsVersion, Kind: "CustomResourceDefinition"}
	err = backup.Visit(ctx, definitions, kube.Query{PageSize: pageSize}, func(d *definition) {
		if r := d.resource(); r.Version != "" {
			resources = append(resources, r)
		}
	})
	return resources, err
}

// findResource returns the first resource that has a name as kubectl accepts it, such as "deploy", "deployments.apps"
// or "deployment.v1.apps".
func findResource(resources []metav1.APIResource, name string) (metav1.APIResource, error) {
	short, group, _ := strings.Cut(strings.ToLower(name), ".")
	r, found := lists.Find(resources, func(r metav1.APIResource) bool {
		names := append([]string{r.Name, r.SingularName, strings.ToLower(r.Kind)}, r.ShortNames...)
		return slices.Contains(names, short) && slices.Contains([]string{"", r.Group, r.Version + "." + r.Group}, group)
	})
	if !found || short == "" {
		return r, fmt.Errorf("the backup has no kind %q; to list its kinds, run: "+
			"kubewright backup open -- kubectl api-resources", name)
	}
	return r, nil
}

// refTo returns the reference to an object of a resource, or to all of them if name is empty.
func refTo(r metav1.APIResource, namespace, name string) kube.Ref {
	if !r.Namespaced {
		namespace = ""
	}
	version := schema.GroupVersion{Group: r.Group, Version: r.Version}
	return kube.Ref{APIVersion: version.String(), Kind: r.Kind, Namespace: namespace, Name: name}
}
