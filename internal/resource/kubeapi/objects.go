package kubeapi

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// ComponentLabel is the label of objects that says which part of the cluster they make up. ManagedByLabel says that
// Kubewright applied them.
const (
	ComponentLabel = "kubewright.dev/component"
	ManagedByLabel = "app.kubernetes.io/managed-by"
	ManagedBy      = "kubewright"
)

// Objects are all objects that some part of a cluster is made up of: what has its labels (ComponentLabel and
// ManagedByLabel) and is not listed goes.
type Objects struct {
	API `json:"api"`
	// Component is the value of ComponentLabel: "dns".
	Component string `json:"component"`
	// Keep are the objects that belong, as Object.ID names them: "ConfigMap kube-system/coredns".
	Keep []string `json:"keep,omitempty"`
}

// listsAtOnce is how many kinds are listed at once. Each takes a millisecond or two, most of which is waiting.
const listsAtOnce = 4

// ID is the component.
func (k Objects) ID() resource.ID { return resource.ID{Kind: "objects", Name: k.Component} }

// Observe finds the objects that do not belong, by name. They are not looked for while the cluster is made, when each
// question has API servers wait that have just started: what a run left that was interrupted is found by the next look
// after that.
func (k Objects) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	if k.API.New {
		return resource.Observed{State: resource.Absent}, nil
	}
	c, err := k.API.open(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	orphaned, err := k.orphaned(ctx, c)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for _, r := range orphaned {
		o.Values[r.String()] = "needless"
	}
	return o, nil
}

// orphaned are the objects that do not belong. What controllers made of the others has their labels, too, and goes with
// them.
func (k Objects) orphaned(ctx context.Context, c *kube.Client) ([]kube.Ref, error) {
	kinds := slices.DeleteFunc(kube.Kinds(), func(kind kube.Kind) bool { return kind.Made })
	found := make([][]kube.Ref, len(kinds))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(listsAtOnce)
	for i, kind := range kinds {
		g.Go(func() error {
			objects, err := c.List(ctx, kube.Ref{APIVersion: kind.APIVersion, Kind: kind.Kind}, ComponentLabel+"="+
				k.Component+","+ManagedByLabel+"="+ManagedBy)
			if err != nil {
				return passing(fmt.Errorf("listing each %s of %s: %w", kind.Kind, k.Component, err))
			}
			for _, o := range objects {
				r := kube.Ref{APIVersion: kind.APIVersion, Kind: kind.Kind, Namespace: o.GetNamespace(),
					Name: o.GetName()}
				if metav1.GetControllerOfNoCopy(&o) == nil && o.GetDeletionTimestamp() == nil &&
					!slices.Contains(k.Keep, r.String()) {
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

// Diff names each that goes.
func (k Objects) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, name := range slices.Sorted(maps.Keys(o.Values)) {
		changes = append(changes, resource.Change{What: name, Old: "present", New: "absent",
			Why: "nothing asks for it any more"})
	}
	return changes
}

// Apply deletes them. What they own goes afterwards.
func (k Objects) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := k.API.open(ctx, env)
	if err != nil {
		return err
	}
	orphaned, err := k.orphaned(ctx, c)
	if err != nil {
		return err
	}
	// Namespaces come last: their content would go with them, out of order.
	slices.Reverse(orphaned)
	for _, r := range orphaned {
		if err := c.Delete(ctx, r); err != nil {
			return passing(fmt.Errorf("deleting %s: %w", r, err))
		}
	}
	return nil
}
