package objectrecovery

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"

	"github.com/kubewright/kubewright/internal/client/kube"
)

func isPod(owner metav1.OwnerReference) bool {
	return owner.APIVersion == "v1" && owner.Kind == podKind
}

// dependentsOf returns the objects that the garbage collector deletes with an object, and the claims of a StatefulSet.
func dependentsOf(root *candidate, all []*candidate) []*candidate {
	children := map[types.UID][]*candidate{}
	for _, c := range all {
		for _, owner := range c.saved.GetOwnerReferences() {
			children[owner.UID] = append(children[owner.UID], c)
		}
		if c.is(claimKind) && root.createsClaim(c.ref.Name) {
			children[root.saved.GetUID()] = append(children[root.saved.GetUID()], c)
		}
	}

	family := []*candidate{root}
	visited := map[types.UID]bool{root.saved.GetUID(): true}
	for i := 0; i < len(family); i++ { // the list grows
		for _, child := range children[family[i].saved.GetUID()] {
			if !visited[child.saved.GetUID()] {
				visited[child.saved.GetUID()] = true
				family = append(family, child)
			}
		}
	}
	return family[1:]
}

// restoreOwners gives a recovered object its owner references back, with the UIDs that the owners have now. It omits
// the owners that do not exist, because the garbage collector would delete the object.
func (r *Recovery) restoreOwners(ctx context.Context, s *step) error {
	var owners []metav1.OwnerReference
	for _, owner := range s.saved.GetOwnerReferences() {
		if isPod(owner) { // a Pod with the same name is a different one
			continue
		}
		uid, err := r.liveUID(ctx, owner, s.ref.Namespace)
		if err != nil {
			return fmt.Errorf("looking up %s %s: %w", owner.Kind, owner.Name, err)
		}
		if uid != "" {
			owner.UID = uid
			owners = append(owners, owner)
		}
	}
	if len(owners) == 0 {
		return nil
	}

	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		live, err := r.live.GetMetadata(ctx, s.ref)
		if err != nil || live.GetUID() != s.uid {
			return ignoreNotFound(err)
		}
		merged := mergeOwners(live.GetOwnerReferences(), owners)
		if len(merged) == len(live.GetOwnerReferences()) {
			return nil
		}
		return r.patch(ctx, s.ref, map[string]any{"metadata": map[string]any{
			"resourceVersion": live.GetResourceVersion(), "ownerReferences": merged}})
	})
}

// liveUID returns the UID of the live object with an owner's name, or "" if there is none or it is being deleted.
func (r *Recovery) liveUID(ctx context.Context, owner metav1.OwnerReference, namespace string) (types.UID, error) {
	kind, err := r.live.KindInAnyVersion(ctx, owner.APIVersion, owner.Kind)
	if err != nil {
		return "", ignoreNotFound(err)
	}
	if !kind.Namespaced {
		namespace = ""
	}
	live, err := r.live.GetMetadata(ctx,
		kube.Ref{APIVersion: kind.APIVersion, Kind: kind.Kind, Namespace: namespace, Name: owner.Name})
	if err != nil || live.GetDeletionTimestamp() != nil {
		return "", ignoreNotFound(err)
	}
	return live.GetUID(), nil
}

// mergeOwners adds former owners to the current ones, which a controller may have set. An object has one controller.
func mergeOwners(current, former []metav1.OwnerReference) []metav1.OwnerReference {
	controls := func(o metav1.OwnerReference) bool { return o.Controller != nil && *o.Controller }
	merged := slices.Clone(current)
	for _, owner := range former {
		if !slices.ContainsFunc(merged, func(o metav1.OwnerReference) bool {
			return o.UID == owner.UID || (controls(o) && controls(owner))
		}) {
			merged = append(merged, owner)
		}
	}
	return merged
}
