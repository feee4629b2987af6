// Package volume keeps the data of volume claims that are about to be deleted. It finds the claims that a deletion
// takes along, and sets the reclaim policy of their volumes to Retain. It deletes nothing, and does not know who owns
// objects.
package volume

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// maxOwners limits the direct and indirect owners that are read for one claim.
const maxOwners = 50

func claimRef(namespace, name string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: namespace, Name: name}
}

func volumeRef(name string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "PersistentVolume", Name: name}
}

func groupOf(r kube.Ref) string { return schema.FromAPIVersionAndKind(r.APIVersion, r.Kind).Group }

// unversioned returns a key that is the same for all API versions of an object.
func unversioned(r kube.Ref) kube.Ref {
	r.APIVersion = groupOf(r)
	return r
}

// Find returns the claims that Kubernetes deletes with the given objects: the claims among them, those in a deleted
// Namespace, those of a StatefulSet with "whenDeleted: Delete", and those with a direct or indirect owner that is
// deleted or loses its CustomResourceDefinition. It also returns the PersistentVolumes among the objects. It writes
// nothing, and makes no request if there are no objects.
func Find(ctx context.Context, c *kube.Client, deleted []kube.Ref) (Claims, error) {
	s := search{client: c, deleted: map[kube.Ref]bool{}, owners: map[kube.Ref][]metav1.OwnerReference{}}
	for _, r := range deleted {
		s.deleted[unversioned(r)] = true
	}

	var claims Claims
	for _, namespace := range affectedNamespaces(deleted) {
		inNamespace, err := s.claimsIn(ctx, namespace)
		if err != nil {
			return nil, kubeapi.MarkTransient(fmt.Errorf("finding the volume claims that would be deleted: %w", err))
		}
		claims = append(claims, inNamespace...)
	}

	// A PersistentVolume that is deleted without its claim gets an entry that has no claim name.
	for _, r := range deleted {
		isVolume := r == volumeRef(r.Name)
		if isVolume && !slices.ContainsFunc(claims, func(c Claim) bool { return c.Volume == r.Name }) {
			claims = append(claims, Claim{Volume: r.Name})
		}
	}

	for i := range claims {
		claims[i].volumeDeleted = s.deleted[unversioned(volumeRef(claims[i].Volume))]
		if err := claims[i].readVolume(ctx, c); err != nil {
			return nil, kubeapi.MarkTransient(err)
		}
	}
	// readVolume clears the name of a volume that does not exist, which leaves such an entry empty.
	return slices.DeleteFunc(claims, func(c Claim) bool { return c.Name == "" && c.Volume == "" }), nil
}

// affectedNamespaces returns the namespaces in which objects can have dependents. It returns only "", which selects all
// namespaces, if an object is cluster-scoped.
func affectedNamespaces(objects []kube.Ref) []string {
	var namespaces []string
	for _, r := range objects {
		if r.Namespace == "" {
			return []string{""}
		}
		namespaces = append(namespaces, r.Namespace)
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}

// search holds the state of one call of Find.
type search struct {
	client *kube.Client
	// deleted has unversioned keys.
	deleted map[kube.Ref]bool
	// owners caches the owner references of the objects that were read.
	owners map[kube.Ref][]metav1.OwnerReference
}

// claimsIn returns the claims that Kubernetes deletes together with the objects in s.deleted. It searches one
// namespace, or all if namespace is "". It includes a claim whose owners cannot be read, and marks it as Uncertain.
func (s search) claimsIn(ctx context.Context, namespace string) (Claims, error) {
	var all []*corev1.PersistentVolumeClaim
	err := s.client.Visit(ctx, claimRef(namespace, ""), kube.Query{}, func(c *corev1.PersistentVolumeClaim) {
		// These fields are large and not needed.
		c.ManagedFields = nil
		c.Annotations = nil
		all = append(all, c)
	})
	if err != nil || len(all) == 0 {
		return nil, err
	}

	sets, err := setsThatDeleteClaims(ctx, s.client, namespace)
	if err != nil {
		return nil, err
	}

	var claims Claims
	for _, c := range all {
		// A StatefulSet that deletes its claims counts as their owner, even before its controller adds the reference.
		for _, set := range sets[c.Namespace] {
			if _, belongsToSet := set.ordinalOf(c.Name); belongsToSet {
				c.OwnerReferences = append(c.OwnerReferences, set.asOwner())
			}
		}

		deleted, err := s.deletesClaim(ctx, c.ObjectMeta)
		if _, unreachable := errors.AsType[*kube.UnreachableError](err); unreachable || ctx.Err() != nil {
			return nil, errors.Join(err, ctx.Err())
		}
		// One unreadable owner, for example behind a broken conversion webhook, must not block all deletions.
		if deleted || err != nil {
			claims = append(claims, Claim{Namespace: c.Namespace, Name: c.Name, Volume: c.Spec.VolumeName,
				Uncertain: err != nil})
		}
	}
	return claims, nil
}

// deletesClaim reports whether s.deleted contains the claim, its Namespace, or a direct or indirect owner. One deleted
// owner suffices, because the claim's other owners may be deleted next.
func (s search) deletesClaim(ctx context.Context, claim metav1.ObjectMeta) (bool, error) {
	if s.deleted[unversioned(claimRef(claim.Namespace, claim.Name))] {
		return true, nil
	}

	// Search the owners breadth-first. The Namespace counts as an owner, because deleting it deletes the claim too.
	queue := append([]metav1.OwnerReference{{APIVersion: "v1", Kind: "Namespace", Name: claim.Namespace}},
		claim.OwnerReferences...)
	visited := map[kube.Ref]bool{}
	for i := 0; i < len(queue); i++ {
		if i == maxOwners {
			return false, errors.New("too many owners")
		}
		kind, err := s.client.KindInAnyVersion(ctx, queue[i].APIVersion, queue[i].Kind)
		if kube.IsUnserved(err) || !validName(queue[i].Name) {
			continue // no such owner can exist
		}
		if err != nil {
			return false, err
		}

		owner := kube.Ref{APIVersion: kind.APIVersion, Kind: kind.Kind, Name: queue[i].Name}
		if kind.Namespaced {
			owner.Namespace = claim.Namespace
		}
		if s.deleted[unversioned(owner)] {
			return true, nil
		}
		if visited[owner] {
			continue
		}

		visited[owner] = true
		indirectOwners, err := s.ownersOf(ctx, owner)
		if err != nil {
			return false, err
		}
		queue = append(queue, indirectOwners...)
		if strings.Contains(groupOf(owner), ".") { // it may be a custom resource, which is deleted with its CRD
			queue = append(queue, metav1.OwnerReference{APIVersion: "apiextensions.k8s.io/v1",
				Kind: "CustomResourceDefinition", Name: kind.Plural + "." + groupOf(owner)})
		}
	}
	return false, nil
}

// validName reports whether a name can be part of a request path. The API server does not validate names in references.
func validName(name string) bool {
	return strings.Trim(name, ".") != "" && !strings.ContainsAny(name, "/%")
}

func (s search) ownersOf(ctx context.Context, r kube.Ref) ([]metav1.OwnerReference, error) {
	if owners, cached := s.owners[r]; cached {
		return owners, nil
	}
	switch object, err := s.client.Read[metav1.PartialObjectMetadata](ctx, r); {
	case kube.IsNotFound(err):
		s.owners[r] = nil
	case err != nil:
		return nil, err
	default:
		s.owners[r] = object.OwnerReferences
	}
	return s.owners[r], nil
}
