package objectset

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/volume"
)

// affectedClaims holds the volume claims that the garbage collector would delete with their owners.
type affectedClaims struct {
	// kept claims stay. The others belong to a single Pod, are already being deleted, or may have unrelated owners.
	kept, others volume.Claims
	// live holds the objects of the kept claims.
	live []*unstructured.Unstructured
}

// findClaims returns the volume claims that the garbage collector would delete with the given objects, divided into
// those that can be kept and the others.
func findClaims(ctx context.Context, c *kube.Client, deletedRefs []kube.Ref) (affectedClaims, error) {
	var affected affectedClaims
	claims, findErr := volume.Find(ctx, c, deletedRefs)
	for _, claim := range claims {
		live, err := c.Get(ctx, claim.Ref())
		switch {
		case kube.IsNotFound(err): // already gone
		case err != nil:
			return affected, kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", claim.Ref(), err))
		// A claim is not kept if it may have unrelated owners, is already being deleted, or belongs to a single Pod.
		case claim.Uncertain || live.GetDeletionTimestamp() != nil || isEphemeral(live):
			affected.others = append(affected.others, claim)
		default:
			affected.kept = append(affected.kept, claim)
			affected.live = append(affected.live, live)
		}
	}
	return affected, findErr
}

// isEphemeral reports whether a claim lives only as long as its Pod. Keeping it would block the next Pod of that name.
func isEphemeral(claim *unstructured.Unstructured) bool {
	controller := metav1.GetControllerOfNoCopy(claim)
	return controller != nil && controller.Kind == "Pod" && strings.HasPrefix(claim.GetName(), controller.Name+"-")
}

func (a affectedClaims) warnings() (list []string) {
	if len(a.kept) > 0 {
		list = append(list, "these claims are kept although their owners are deleted: "+a.kept.String())
	}
	if len(a.others) > 0 {
		list = append(list, "this deletes "+a.others.String())
	}
	return list
}

func (a affectedClaims) remedy() string {
	var lines []string
	if len(a.kept) > 0 {
		lines = append(lines, "To use the data again, restore the owners. To erase it instead:")
	}
	for _, c := range a.kept[:min(len(a.kept), kubeapi.MaxNames)] {
		lines = append(lines, "  kubectl --namespace "+c.Namespace+" delete pvc "+c.Name)
		if c.Volume != "" {
			lines = append(lines, "  "+c.DeleteCommand())
		}
	}
	return strings.TrimSpace(strings.Join(append(lines, a.others.Remedy()), "\n"))
}

// protectClaims keeps the claims of objects that are about to be deleted. It also retains their volumes, because an
// operator's finalizer can delete a claim explicitly.
func protectClaims(ctx context.Context, env *resource.Env, c *kube.Client, deleted []kube.Ref) error {
	affected, err := findClaims(ctx, c, deleted)
	if err != nil || len(affected.kept)+len(affected.others) == 0 {
		return err
	}
	if err := volume.Retain(ctx, env, c, deleted); err != nil {
		return err
	}

	return concurrently(len(affected.live), func(i int) error {
		if err := addNamespaceAsOwner(ctx, c, affected.live[i]); err != nil {
			return kubeapi.MarkTransient(fmt.Errorf("the owner of %s was not deleted, because the claim could not "+
				"be protected: %w", affected.kept[i].Ref(), err))
		}
		return nil
	})
}

// addNamespaceAsOwner protects an object from the garbage collector, which deletes it only when all of its owners are
// gone. Removing the other owner references would not be safe, because their controllers restore them.
func addNamespaceAsOwner(ctx context.Context, c *kube.Client, live *unstructured.Unstructured) error {
	r := kube.NamespaceRef(live.GetNamespace())
	namespace, err := c.Get(ctx, r)
	if err != nil {
		return err
	}

	owners := live.GetOwnerReferences()
	added := metav1.OwnerReference{APIVersion: r.APIVersion, Kind: r.Kind, Name: r.Name, UID: namespace.GetUID()}
	if slices.Contains(owners, added) {
		return nil
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"resourceVersion": live.GetResourceVersion(), "ownerReferences": append(owners, added)}})
	if err == nil {
		_, err = c.Patch(ctx, kube.RefOf(live), types.MergePatchType, patch)
	}
	return err
}
