// Package addons holds what the optional add-ons have in common: their names, the nodes that they run on, the layout of
// their steps, and their removal. It performs no I/O.
package addons

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

// Addon describes an optional add-on.
type Addon struct {
	// Component is the value of kubeapi.ComponentLabel on the objects.
	Component string
	Namespace string
	// Warning describes what stops working without the add-on.
	Warning string
	// Name is the name of the component and of its step.
	Name string
	// Field is the add-on's field in the cluster file.
	Field string
	// Images lists the short names of the add-on's images. The first identifies an installation by the user.
	Images  []string
	Enabled func(v1alpha1.Addons) bool
}

// LocalStorage describes local-path-provisioner.
func LocalStorage() Addon {
	return Addon{Name: "local storage", Field: "addons.localStorage",
		Images:    []string{"rancher/local-path-provisioner", "library/busybox"},
		Enabled:   func(a v1alpha1.Addons) bool { return a.LocalStorage.Enabled },
		Component: "local-storage", Namespace: "local-path-storage",
		Warning: "local-path-provisioner will be removed because addons.localStorage is off: new claims of " +
			"class local-path will stay Pending; existing volumes keep working and keep their data"}
}

// MetalLB describes MetalLB.
func MetalLB() Addon {
	return Addon{Name: "MetalLB", Field: "addons.loadBalancer", Images: []string{"speaker", "controller"},
		Enabled:   func(a v1alpha1.Addons) bool { return a.LoadBalancer.Enabled() },
		Component: "metallb", Namespace: "metallb-system",
		Warning: "MetalLB will be removed because addons.loadBalancer has no addresses: LoadBalancer Services " +
			"will be unreachable from outside the cluster"}
}

// Traefik describes Traefik.
func Traefik() Addon {
	return Addon{Name: "Traefik", Field: "addons.ingress", Images: []string{"library/traefik"},
		Enabled:   func(a v1alpha1.Addons) bool { return a.Ingress.Enabled },
		Component: "traefik", Namespace: "traefik",
		Warning: "Traefik will be removed because addons.ingress is off: its Ingresses, Gateways and routes " +
			"will no longer be served"}
}

func all() []Addon { return []Addon{LocalStorage(), MetalLB(), Traefik()} }

// Lacking returns a blocking finding for each add-on that is turned on and missing from the bundle.
func Lacking(c *cluster.Cluster, b *bundle.Set) []plan.Finding {
	var list []plan.Finding
	for _, a := range all() {
		list = append(list, a.lacking(c, b)...)
	}
	return list
}

func (a Addon) lacking(c *cluster.Cluster, b *bundle.Set) []plan.Finding {
	missing := func(image string) bool {
		_, found := b.Image(image)
		return !found
	}
	if !a.Enabled(c.Addons) || !slices.ContainsFunc(a.Images, missing) {
		return nil
	}
	return []plan.Finding{component.Lacks(c, b, a.Component+", which "+a.Field+" needs")}
}

// RemovalStep is the name of the step that removes add-ons.
const RemovalStep = "removed add-ons"

// RuntimeClasses is the component label of the RuntimeClasses for runtime.handlers.
const RuntimeClasses = "runtime-classes"

// RemovalComponent returns the component that removes the add-ons that are turned off. They share one step.
func RemovalComponent() component.Component {
	return component.Component{Name: "removal of add-ons", Steps: removalSteps}
}

// removalSteps returns the step that deletes the objects of all add-ons that are turned off, and the RuntimeClasses if
// no runtime handlers remain.
func removalSteps(in component.Context) ([]plan.Step, []plan.Finding) {
	removed := objectset.RemovedAddons{Pruner: objectset.Pruner{API: in.API}}
	for _, a := range all() {
		if !a.Enabled(in.Cluster.Addons) {
			set := in.ObjectSet(a.Component, nil) // with no objects wanted, all existing ones are deleted
			set.Warning = a.Warning
			removed.Addons = append(removed.Addons, set)
		}
	}

	if len(in.Cluster.RuntimeHandlers()) == 0 {
		set := in.ObjectSet(RuntimeClasses, nil)
		set.Warning = "RuntimeClasses will be removed because runtime.handlers is empty: new Pods that use them " +
			"are rejected"
		removed.Addons = append(removed.Addons, set)
	}

	// Delete nothing during a restore, which shows no plan that could announce the deletions.
	if len(removed.Addons) == 0 || in.Restore != nil || in.Restored != nil {
		return nil, nil
	}

	// Applications wait for the removal, because one of them may replace an add-on.
	return []plan.Step{{StepID: plan.StepID{Host: in.Executor, Name: RemovalStep},
		Order:     plan.Order{Needs: []plan.Goal{component.Access}, Provides: []plan.Goal{component.AddonsReady}},
		Resources: []resource.Resource{removed}}}, nil
}
