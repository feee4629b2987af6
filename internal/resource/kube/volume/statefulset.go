package volume

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// statefulSet holds the fields of a StatefulSet that determine its claims.
type statefulSet struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Replicas *int `json:"replicas"`
		Ordinals struct {
			Start int `json:"start"`
		} `json:"ordinals"`
		Retention struct {
			WhenDeleted string `json:"whenDeleted"`
			WhenScaled  string `json:"whenScaled"`
		} `json:"persistentVolumeClaimRetentionPolicy"`
		Templates []metav1.PartialObjectMetadata `json:"volumeClaimTemplates"`
	} `json:"spec"`
}

func setRef(namespace, name string) kube.Ref {
	return kube.Ref{APIVersion: "apps/v1", Kind: "StatefulSet", Namespace: namespace, Name: name}
}

// asSet reports false if an object is not a valid StatefulSet with claim templates.
func asSet(u *unstructured.Unstructured) (set statefulSet, ok bool) {
	ok = kube.RefOf(u) == setRef(u.GetNamespace(), u.GetName()) &&
		runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &set) == nil
	return set, ok && len(set.Spec.Templates) > 0
}

func (s statefulSet) asOwner() metav1.OwnerReference {
	return metav1.OwnerReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: s.Metadata.Name}
}

// ordinalOf returns the number of the replica that uses a claim, which is named TEMPLATE-SET-NUMBER.
func (s statefulSet) ordinalOf(claim string) (ordinal int, found bool) {
	for _, template := range s.Spec.Templates {
		suffix, matches := strings.CutPrefix(claim, template.Name+"-"+s.Metadata.Name+"-")
		if n, err := strconv.ParseUint(suffix, 10, 31); matches && err == nil {
			return int(n), true
		}
	}
	return 0, false
}

// runs reports whether the StatefulSet has a replica with the given number.
func (s statefulSet) runs(ordinal int) bool {
	return ordinal >= s.Spec.Ordinals.Start && ordinal < s.Spec.Ordinals.Start+*cmp.Or(s.Spec.Replicas, new(1))
}

// claims returns the existing claims of the selected replicas.
func (s statefulSet) claims(ctx context.Context, c *kube.Client, selected func(ordinal int) bool) ([]kube.Ref, error) {
	all, err := c.ListMetadata(ctx, claimRef(s.Metadata.Namespace, ""), kube.Query{})
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("listing the volume claims of %s: %w",
			setRef(s.Metadata.Namespace, s.Metadata.Name), err))
	}
	var claims []kube.Ref
	for _, claim := range all {
		if n, found := s.ordinalOf(claim.Name); found && selected(n) {
			claims = append(claims, claimRef(claim.Namespace, claim.Name))
		}
	}
	return claims, nil
}

// setsThatDeleteClaims returns the StatefulSets with "whenDeleted: Delete", by namespace.
func setsThatDeleteClaims(ctx context.Context, c *kube.Client, namespace string) (map[string][]statefulSet, error) {
	sets := map[string][]statefulSet{}
	err := c.Visit(ctx, setRef(namespace, ""), kube.Query{}, func(s *statefulSet) {
		if s.Spec.Retention.WhenDeleted == "Delete" {
			sets[s.Metadata.Namespace] = append(sets[s.Metadata.Namespace], *s)
		}
	})
	return sets, err
}

// ClaimsOf returns the existing claims that an object declares: the claim itself, or those of a StatefulSet.
func ClaimsOf(ctx context.Context, c *kube.Client, object *unstructured.Unstructured) ([]kube.Ref, error) {
	if r := kube.RefOf(object); r == claimRef(r.Namespace, r.Name) {
		if _, err := c.Get(ctx, r); kube.IsNotFound(err) {
			return nil, nil
		} else if err != nil {
			return nil, kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", r, err))
		}
		return []kube.Ref{r}, nil
	}
	if set, ok := asSet(object); ok {
		return set.claims(ctx, c, func(int) bool { return true })
	}
	return nil, nil
}

// ScaledDown returns the claims that applying an object deletes, because it is a StatefulSet with "whenScaled: Delete"
// that loses replicas. It makes no request for other kinds.
func ScaledDown(ctx context.Context, c *kube.Client, applied *unstructured.Unstructured) ([]kube.Ref, error) {
	want, ok := asSet(applied)
	if !ok {
		return nil, nil
	}

	live, err := c.Read[statefulSet](ctx, kube.RefOf(applied))
	switch {
	case kube.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", kube.RefOf(applied), err))
	case cmp.Or(want.Spec.Retention.WhenScaled, live.Spec.Retention.WhenScaled) != "Delete":
		return nil, nil
	}

	// If the applied object omits spec.replicas, the apply resets that field to one. However, a value that an
	// autoscaler or "kubectl scale" has set through the scale subresource stays.
	scaledExternally := slices.ContainsFunc(live.Metadata.ManagedFields, func(e metav1.ManagedFieldsEntry) bool {
		return e.Subresource == "scale"
	})
	if scaledExternally {
		want.Spec.Replicas = cmp.Or(want.Spec.Replicas, live.Spec.Replicas)
	}
	return live.claims(ctx, c, func(ordinal int) bool { return live.runs(ordinal) && !want.runs(ordinal) })
}
