package objectset

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
)

const (
	// Label names the entry that owns an object. An object is deleted only while it has this label.
	Label = "kubewright.dev/manifest"
	// AdoptedAnnotation marks an object that existed before an entry listed it. Such an object is never deleted.
	AdoptedAnnotation = "kubewright.dev/adopted"
	// fieldManager is shared by all entries, so that an object keeps its fields when it moves to another entry. It
	// differs from kube.FieldManager, whose fields of Nodes an apply would otherwise remove.
	fieldManager = "kubewright-manifests"
)

// owner identifies a component or an entry of manifests, and its record.
type owner struct {
	Store ownership.Store `json:"store"`
	Name  string          `json:"name"`
}

func manifestOwner(entry string) owner { return owner{ownership.Manifests, entry} }

func (o owner) String() string { return string(o.Store) + " " + o.Name }

func (o owner) isComponent() bool { return o.Store == ownership.Components }

func (o owner) label() string {
	if o.isComponent() {
		return kubeapi.ComponentLabel
	}
	return Label
}

func (o owner) fieldManager() string {
	if o.isComponent() {
		return kube.FieldManager
	}
	return fieldManager
}

// DefinitionsComponent returns the component label of an add-on's CustomResourceDefinitions.
func DefinitionsComponent(component string) string { return component + "-definitions" }

// labels reports whether an object has the owner's labels. They prove nothing, but removing them gives an object up.
func (o owner) labels(live *unstructured.Unstructured) bool {
	if o.isComponent() {
		return kubeapi.HasLabelsOf(o.Name, live) || kubeapi.HasLabelsOf(DefinitionsComponent(o.Name), live)
	}
	return live.GetLabels()[Label] == o.Name
}

// owns reports whether the live object with a member's name is the one that the owner applied. Until the UID is
// recorded, the field manager takes its place: an object that a user creates has the user's.
func (o owner) owns(m member, live *unstructured.Unstructured) bool {
	if m.UID == "" {
		return o.labels(live) && kubeapi.WasAppliedBy(o.fieldManager(), live)
	}
	return o.labels(live) && live.GetUID() == m.UID
}

// uidToRecord returns the UID of a declared object. It returns "" if live is nil, or if the owner has not applied it.
func (o owner) uidToRecord(m member, live *unstructured.Unstructured) types.UID {
	if live != nil && (o.owns(m, live) || o.owns(member{Ref: m.Ref}, live)) {
		return live.GetUID()
	}
	return ""
}

// otherOwner names the Kubewright component or the installed Helm release that claims an object, or returns "".
func (o owner) otherOwner(ctx context.Context, c *kube.Client, live *unstructured.Unstructured) (string, error) {
	if component := live.GetLabels()[kubeapi.ComponentLabel]; component != "" && !o.isComponent() {
		return "Kubewright's component " + kube.OneLine(component), nil
	}
	annotations := live.GetAnnotations()
	release := annotations["meta.helm.sh/release-name"]
	namespace := annotations["meta.helm.sh/release-namespace"]
	malformed := len(content.IsLabelValue(release))+len(validation.IsDNS1123Label(namespace)) > 0
	if release == "" || malformed {
		return "", nil
	}

	// The annotations remain on objects that an uninstalled release has kept. A release is installed only while Helm
	// has a Secret for one of its revisions.
	secrets := kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: namespace}
	revision, err := c.First[metav1.PartialObjectMetadata](ctx, secrets,
		kube.Query{Labels: "owner=helm,name=" + release})
	if err != nil {
		return "", fmt.Errorf("looking up the Helm release %s: %w", release, err)
	}
	if revision == nil {
		return "", nil
	}
	return "the Helm release " + namespace + "/" + release, nil
}

// adopts reports whether an entry that applies a live object takes it over from outside Kubewright's manifests. A
// user's copy has the label, but not the field manager.
func adopts(live *unstructured.Unstructured) bool {
	return live != nil && (live.GetLabels()[Label] == "" || !kubeapi.WasAppliedBy(fieldManager, live))
}

func wasAdopted(live *unstructured.Unstructured) bool {
	return live != nil && live.GetAnnotations()[AdoptedAnnotation] != ""
}

// setMetadata sets a label or an annotation. Unlike SetLabels, it keeps invalid values for the API server to reject.
func setMetadata(u *unstructured.Unstructured, field, key, value string) {
	metadata, _ := u.Object["metadata"].(map[string]any) // it exists, because the object has a name
	if metadata[field] == nil {
		metadata[field] = map[string]any{}
	}
	if values, isMap := metadata[field].(map[string]any); isMap {
		values[key] = value
	}
}

// holdsData reports whether deleting an object would also delete other objects or a volume's data.
func holdsData(r kube.Ref) bool {
	return isDefinition(r) || kindName(r) == "PersistentVolumeClaim" || kindName(r) == "PersistentVolume"
}

// keepReason returns the reason why an object that is no longer declared must not be deleted, or "".
func keepReason(live *unstructured.Unstructured) string {
	r := kube.RefOf(live)
	controller := metav1.GetControllerOfNoCopy(live)
	switch kind := kindName(r); {
	case holdsData(r):
		return r.Kind + "s are never deleted"
	// An entry can create this ServiceAccount or ConfigMap before Kubernetes does, so they may not count as adopted.
	case kind == "Node", kind == "ServiceAccount" && r.Name == "default",
		kind == "ConfigMap" && r.Name == "kube-root-ca.crt":
		return "Kubernetes needs it"
	case wasAdopted(live):
		return "it existed before the manifest listed it"
	case controller != nil:
		return kube.OneLine(controller.Kind+" "+controller.Name) + " controls it"
	case live.GetLabels()["kustomize.toolkit.fluxcd.io/name"] != "":
		return "Flux manages it"
	case isTrackedByArgoCD(live):
		return "Argo CD manages it"
	}
	return ""
}

// isTrackedByArgoCD reports whether Argo CD tracks an object, by annotation or by label. The default label,
// app.kubernetes.io/instance, proves nothing, because Helm charts set it too, and its key can be configured. Argo CD
// writes that label itself, so its field manager identifies such objects.
func isTrackedByArgoCD(live *unstructured.Unstructured) bool {
	if live.GetAnnotations()["argocd.argoproj.io/tracking-id"] != "" ||
		live.GetLabels()["argocd.argoproj.io/instance"] != "" {
		return true
	}
	return slices.ContainsFunc(live.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool {
		return f.Manager == "argocd-controller" || f.Manager == "argocd-application-controller"
	})
}
