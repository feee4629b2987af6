package addon

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Removed deletes the objects of add-ons that are turned off. Namespaces and CustomResourceDefinitions stay,
// because they may hold the user's objects, but lose their component label.
//
// An add-on's ClusterRoles are created first and deleted last. One request for them therefore shows whether anything
// of any add-on remains.
type Removed struct {
	kubeapi.API `json:"api"`
	Addons      []Installation `json:"addons"`
}

// Installation describes where the objects of an add-on are.
type Installation struct {
	// Component is the value of kubeapi.ComponentLabel on the objects.
	Component string `json:"component"`
	Namespace string `json:"namespace"`
	// Kinds lists the add-on's kinds that are not in kube.Kinds.
	Kinds []metav1.TypeMeta `json:"kinds,omitempty"`
	// Warning describes what stops working without the add-on.
	Warning string `json:"warning"`
}

// Pruner returns the resource that deletes the add-on's objects, except its Namespace and those in keep.
func (i Installation) Pruner(api kubeapi.API, keep []kube.Ref) kubeapi.Objects {
	k := kubeapi.Objects{API: api, Component: i.Component, ExtraKinds: i.Kinds, SpareCopies: true,
		Keep: []string{kube.NamespaceRef(i.Namespace).String()}}
	for _, r := range keep {
		k.Keep = append(k.Keep, r.String())
	}
	return k
}

// ID is the same in every cluster.
func (Removed) ID() resource.ID { return resource.ID{Kind: "add-ons", Name: "turned off"} }

// Observe records the names of the objects to delete, and warns about the effects.
func (k Removed) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	if k.API.New {
		return resource.Observed{State: resource.Absent}, nil
	}
	roles, err := k.clusterRoles(ctx, env)
	if err != nil || len(roles) == 0 {
		return resource.Observed{State: resource.Absent}, err
	}
	var names, warnings []string
	for _, a := range k.Addons {
		if len(roles[a.Component]) == 0 {
			continue
		}
		o, err := a.Pruner(k.API, nil).Observe(ctx, env)
		if err != nil {
			return resource.Observed{}, err
		}
		names, warnings = append(names, resource.DetailsOf[[]string](o)...), append(warnings, a.Warning)
	}
	o := resource.Observed{State: resource.Present, Warning: strings.Join(warnings, ". ")}
	if len(warnings) > 0 {
		o.Remedy = "To keep an add-on, restore its field in the cluster file"
	}
	return o.WithDetails(names), nil
}

// clusterRoles returns the ClusterRoles of the add-ons, by component.
func (k Removed) clusterRoles(ctx context.Context, env *resource.Env) (map[string][]kube.Ref, error) {
	c, err := k.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	var components []string
	for _, a := range k.Addons {
		components = append(components, a.Component)
	}
	of := kube.Ref{APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRole"}
	list, err := c.ListMetadata(ctx, of, kube.Query{Labels: fmt.Sprintf("%s=%s,%s in (%s)", kubeapi.ManagedByLabel,
		kubeapi.ManagedBy, kubeapi.ComponentLabel, strings.Join(components, ","))})
	if err != nil {
		return nil, kubeapi.MarkTransient(fmt.Errorf("listing the ClusterRoles of add-ons: %w", err))
	}
	roles := map[string][]kube.Ref{}
	for _, role := range list {
		if !kubeapi.WasApplied(&role) {
			continue
		}
		component := role.GetLabels()[kubeapi.ComponentLabel]
		of.Name = role.GetName()
		roles[component] = append(roles[component], of)
	}
	return roles, nil
}

// Diff lists each object to delete.
func (Removed) Diff(o resource.Observed) []resource.Change { return kubeapi.Objects{}.Diff(o) }

// Apply removes the add-ons in reverse order.
func (k Removed) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	roles, err := k.clusterRoles(ctx, env)
	if err != nil {
		return err
	}
	for _, a := range slices.Backward(k.Addons) {
		if own := roles[a.Component]; len(own) > 0 {
			if err := k.remove(ctx, env, a, own); err != nil {
				return err
			}
		}
	}
	return nil
}

func (k Removed) remove(ctx context.Context, env *resource.Env, a Installation, roles []kube.Ref) error {
	if err := a.Pruner(k.API, roles).Apply(ctx, env, resource.Observed{}); err != nil {
		return err
	}
	c, err := k.API.Open(ctx, env)
	if err != nil {
		return err
	}
	if err := releaseNamespace(ctx, c, a); err != nil {
		return err
	}
	if err := releaseDefinitions(ctx, c, a.Component); err != nil {
		return err
	}
	for _, r := range roles {
		if err := c.Delete(ctx, r); err != nil {
			return kubeapi.MarkTransient(fmt.Errorf("deleting %s: %w", r, err))
		}
	}
	return nil
}

// releaseNamespace removes the labels that Kubewright applied, including the exemption from Pod Security.
func releaseNamespace(ctx context.Context, c *kube.Client, a Installation) error {
	r := kube.NamespaceRef(a.Namespace)
	live, err := find(ctx, c, r)
	if err != nil || live == nil || !belongsTo(live, a.Component) {
		return err
	}
	bare := &unstructured.Unstructured{Object: map[string]any{"apiVersion": r.APIVersion, "kind": r.Kind,
		"metadata": map[string]any{"name": r.Name}}}
	if _, err := c.Apply(ctx, bare, false); err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("removing the labels of %s: %w", r, err))
	}
	return nil
}
