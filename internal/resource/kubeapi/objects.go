package kubeapi

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// ComponentLabel names the cluster component to which an object belongs. ManagedByLabel marks the objects that
// Kubewright applied.
const (
	ComponentLabel = "kubewright.dev/component"
	ManagedByLabel = "app.kubernetes.io/managed-by"
	ManagedBy      = "kubewright"
)

// Objects prunes a cluster component: it deletes the objects that have the component's labels (ComponentLabel and
// ManagedByLabel) and are not listed in Keep.
type Objects struct {
	API `json:"api"`
	// Component is the value of ComponentLabel: "dns".
	Component string `json:"component"`
	// Keep lists the desired objects by the names in Object.ID: "ConfigMap kube-system/coredns".
	Keep []string `json:"keep,omitempty"`
	// ExtraKinds lists kinds to prune in addition to kube.Kinds. Their objects are deleted first, in reverse order of
	// this list. A kind that the API server does not serve has no objects.
	ExtraKinds []metav1.TypeMeta `json:"extraKinds,omitempty"`
	// SpareCopies keeps objects that Kubewright never applied. A user's copy of an object has the same labels.
	SpareCopies bool `json:"spareCopies,omitempty"`
}

// ID is named after the component.
func (k Objects) ID() resource.ID { return resource.ID{Kind: "objects", Name: k.Component} }

// Observe records the names of orphaned objects. It skips the search while the cluster is being created, when every
// request delays API servers that have just started. A later run finds any objects left by an interrupted run.
func (k Objects) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	if k.API.New {
		return resource.Observed{State: resource.Absent}, nil
	}
	c, err := k.API.Open(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	orphaned, err := k.orphaned(ctx, env.Memo, c)
	if err != nil {
		return resource.Observed{}, err
	}
	var names []string
	for _, r := range orphaned {
		names = append(names, r.String())
	}
	slices.Sort(names)
	return resource.Observed{State: resource.Present}.WithDetails(names), nil
}

// orphaned returns the objects to prune. It skips objects created by controllers, which inherit the labels and are
// deleted with their owners.
func (k Objects) orphaned(ctx context.Context, memo *resource.Memo, c *kube.Client) ([]kube.Ref, error) {
	kinds := slices.DeleteFunc(kube.Kinds(), func(kind kube.Kind) bool { return kind.Made })
	for _, extra := range k.ExtraKinds {
		kinds = append(kinds, kube.Kind{APIVersion: extra.APIVersion, Kind: extra.Kind})
	}
	found := make([][]kube.Ref, len(kinds))
	// All kinds are listed at once, because a list can wait 100 ms for the API server's cache to catch up with etcd. A
	// failure does not cancel the other lists, which other components share.
	var g errgroup.Group
	for i, kind := range kinds {
		g.Go(func() error {
			objects, err := listComponents(ctx, memo, c, kind)
			// A kind that was discovered earlier is not found once its definition is deleted.
			if _, unknown := kube.KindOf(kind.APIVersion, kind.Kind); unknown != nil && kube.IsNotFound(err) {
				return nil
			}
			if err != nil {
				return MarkTransient(fmt.Errorf("listing the %s objects of %s: %w", kind.Kind, k.Component, err))
			}
			for _, o := range objects {
				r := kube.Ref{APIVersion: kind.APIVersion, Kind: kind.Kind, Namespace: o.GetNamespace(),
					Name: o.GetName()}
				if o.GetLabels()[ComponentLabel] == k.Component && metav1.GetControllerOfNoCopy(&o) == nil &&
					o.GetDeletionTimestamp() == nil && !slices.Contains(k.Keep, r.String()) &&
					(!k.SpareCopies || WasApplied(&o)) {
					found[i] = append(found[i], r)
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return slices.Concat(found...), nil
}

// WasApplied reports whether Kubewright has applied any of an object's fields.
func WasApplied(o metav1.Object) bool {
	return slices.ContainsFunc(o.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == kube.FieldManager && e.Operation == metav1.ManagedFieldsOperationApply
	})
}

// Diff lists each object to delete.
func (k Objects) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, name := range resource.DetailsOf[[]string](o) {
		changes = append(changes, resource.Change{What: name, Old: "present", New: "absent",
			Why: "no longer needed", Action: resource.Delete})
	}
	return changes
}

// Apply deletes the orphaned objects. Their dependents are garbage-collected afterwards.
func (k Objects) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := k.API.Open(ctx, env)
	if err != nil {
		return err
	}
	orphaned, err := k.orphaned(ctx, nil, c)
	if err != nil {
		return err
	}
	// Delete namespaces last. Otherwise their contents would be deleted with them, out of order.
	slices.Reverse(orphaned)
	for _, r := range orphaned {
		if err := c.Delete(ctx, r); err != nil {
			return MarkTransient(fmt.Errorf("deleting %s: %w", r, err))
		}
	}
	return nil
}
