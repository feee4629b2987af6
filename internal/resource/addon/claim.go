// Package addon contains the resources with which the optional add-ons share a cluster with the user's own software.
// They never overwrite or delete an object that Kubewright did not create.
package addon

import (
	"context"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/ui/words"
)

// Claim blocks an add-on's step if the user has installed the same software. It changes nothing.
type Claim struct {
	kubeapi.API `json:"api"`
	// Component is the value of kubeapi.ComponentLabel on the add-on's objects.
	Component string `json:"component"`
	// Field is the add-on's field in the cluster file: "addons.ingress".
	Field string `json:"field"`
	// Objects lists the objects that must either be absent or belong to the add-on.
	Objects []kube.Ref `json:"objects"`
	// Namespace must have no other workload with an image whose repository ends in Image.
	Namespace string `json:"namespace"`
	Image     string `json:"image"`
}

// ID is named after the component.
func (k Claim) ID() resource.ID { return resource.ID{Kind: "add-on", Name: k.Component} }

// Observe is blocked if it finds objects of another installation. A cluster that is being created has none.
func (k Claim) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	if k.API.New {
		return o, nil
	}
	c, err := k.API.Open(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	foreign, err := k.foreignWorkloads(ctx, c)
	if err == nil && len(foreign) == 0 {
		foreign, err = k.foreignObjects(ctx, c)
	}
	if err != nil {
		return resource.Observed{}, err
	}
	if len(foreign) > 0 {
		o.Blocked = fmt.Sprintf("the cluster has an installation that Kubewright did not create: %s. Uninstall it, "+
			"or remove %s from the cluster file", words.Join(foreign, kubeapi.MaxNames), k.Field)
	}
	return o, nil
}

func (k Claim) foreignObjects(ctx context.Context, c *kube.Client) ([]string, error) {
	var names []string
	for _, r := range k.Objects {
		live, err := find(ctx, c, r)
		if err != nil {
			return nil, err
		}
		if live != nil && !belongsTo(live, k.Component) {
			names = append(names, r.String())
		}
	}
	return names, nil
}

// foreignWorkloads finds installations whose objects have other names, as those of a Helm release do.
func (k Claim) foreignWorkloads(ctx context.Context, c *kube.Client) ([]string, error) {
	var names []string
	for _, kind := range []string{"Deployment", "DaemonSet"} {
		of := kube.Ref{APIVersion: "apps/v1", Kind: kind, Namespace: k.Namespace}
		// A DaemonSet has its template in the same field as a Deployment.
		err := kube.Visit(ctx, c, of, kube.Query{}, func(w *appsv1.Deployment) {
			for _, container := range w.Spec.Template.Spec.Containers {
				if strings.HasSuffix(imageBaseName(container.Image), k.Image) && !belongsTo(w, k.Component) {
					names = append(names, kind+" "+kube.NameOf(w))
					return
				}
			}
		})
		if err != nil {
			return nil, kubeapi.MarkTransient(fmt.Errorf("listing the workloads in %s: %w", k.Namespace, err))
		}
	}
	return names, nil
}

// imageBaseName returns the last element of an image's repository, without the tag and digest.
func imageBaseName(image string) string {
	name, _, _ := strings.Cut(image[strings.LastIndex(image, "/")+1:], "@")
	name, _, _ = strings.Cut(name, ":")
	return name
}

// Diff reports no changes.
func (Claim) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (Claim) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }

// belongsTo reports whether Kubewright applied an object for a component.
func belongsTo(o metav1.Object, component string) bool {
	labels := o.GetLabels()
	return labels[kubeapi.ManagedByLabel] == kubeapi.ManagedBy && labels[kubeapi.ComponentLabel] == component
}
