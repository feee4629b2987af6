// Package addon contains the resources with which the optional add-ons share a cluster with the user's own software.
// They never overwrite or delete an object that Kubewright did not create.
package addon

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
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

	// The remaining fields find installations under other names. They apply only until the add-on is installed, so that
	// software which the user adds later does not block repairs and upgrades. Without Image, they are ignored.

	// Conflicts lists objects that exist only in the user's installation.
	Conflicts []kube.Ref `json:"conflicts,omitempty"`
	// Namespace must have no other workload with an image whose repository ends in Image.
	Namespace string `json:"namespace"`
	Image     string `json:"image"`
	// Controllers lists the names by which classes select the add-on: "traefik.io/ingress-controller". If a class of
	// the user has one of them, the add-on would serve that class too, so no namespace may have such a workload.
	Controllers []string `json:"controllers,omitempty"`
}

// ID is named after the component.
func (k Claim) ID() resource.ID { return resource.ID{Kind: "add-on", Name: k.Component} }

// Observe sets Blocked if the cluster has objects of another installation of the add-on's software. A cluster that is
// being created has none.
func (k Claim) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	if k.API.New {
		return o, nil
	}
	c, err := k.API.Open(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}

	foreign, installed, err := k.foreignObjects(ctx, c, k.Objects)
	if err != nil {
		return resource.Observed{}, err
	}

	// Installations under other names count only until the add-on is installed, so that software which the user adds
	// later does not block its repairs and upgrades.
	if !installed && k.Image != "" { // without an image, such installations cannot be recognized
		others, err := k.otherInstallations(ctx, c)
		if err != nil {
			return resource.Observed{}, err
		}
		// List the other installations first, and each name once.
		foreign = slices.DeleteFunc(foreign, func(name string) bool { return slices.Contains(others, name) })
		foreign = append(others, foreign...)
	}

	if len(foreign) > 0 {
		o.Blocked = fmt.Sprintf("the cluster has an installation that Kubewright did not create: %s. Uninstall it, "+
			"or remove %s from the cluster file", words.Join(foreign, kubeapi.MaxNames), k.Field)
	}
	return o, nil
}

// foreignObjects names the objects in refs that belong to the user, and reports whether the add-on is installed, which
// means that Kubewright applied at least one of the objects. An object that has the add-on's labels, but that
// Kubewright did not apply, was re-created from a copy. Such an object belongs to the user unless the add-on is
// installed.
func (k Claim) foreignObjects(ctx context.Context, c *kube.Client, refs []kube.Ref) (
	names []string, installed bool, err error,
) {
	var copies []string
	for _, r := range refs {
		switch live, err := find(ctx, c, r); {
		case err != nil:
			return nil, false, err
		case live == nil: // the object does not exist
		case !kubeapi.HasLabelsOf(k.Component, live):
			names = append(names, r.String())
		case kubeapi.WasAppliedBy(kube.FieldManager, live):
			installed = true
		default:
			copies = append(copies, r.String())
		}
	}

	if !installed {
		names = append(names, copies...)
	}
	return names, installed, nil
}

// otherInstallations names the objects of installations with other names, such as Helm releases.
func (k Claim) otherInstallations(ctx context.Context, c *kube.Client) ([]string, error) {
	shared, err := k.sharesController(ctx, c)
	if err != nil {
		return nil, err
	}

	// If a class names the add-on's controller, an installation in any namespace would compete with the add-on.
	namespace := k.Namespace
	if shared {
		namespace = metav1.NamespaceAll
	}
	workloads, err := k.foreignWorkloads(ctx, c, namespace)
	if err != nil {
		return nil, err
	}
	conflicts, _, err := k.foreignObjects(ctx, c, k.Conflicts)
	return append(workloads, conflicts...), err
}

// classController holds the field that names the controller of a StorageClass, an IngressClass or a GatewayClass.
type classController struct {
	Provisioner string `json:"provisioner"`
	Spec        struct {
		Controller     string `json:"controller"`
		ControllerName string `json:"controllerName"`
	} `json:"spec"`
}

// sharesController reports whether a StorageClass, IngressClass or GatewayClass in the cluster names one of the
// add-on's controllers. It lists only the kinds of class that the add-on itself has.
func (k Claim) sharesController(ctx context.Context, c *kube.Client) (found bool, err error) {
	for _, r := range k.Objects {
		if !strings.HasSuffix(r.Kind, "Class") {
			continue
		}
		all := kube.Ref{APIVersion: r.APIVersion, Kind: r.Kind}
		err := c.Visit(ctx, all, kube.Query{}, func(class *classController) {
			name := cmp.Or(class.Provisioner, class.Spec.Controller, class.Spec.ControllerName)
			found = found || slices.Contains(k.Controllers, name)
		})
		if err != nil && !kube.IsNotFound(err) { // the cluster may not have the kind
			return false, kubeapi.MarkTransient(fmt.Errorf("listing the %s objects: %w", r.Kind, err))
		}
	}
	return found, nil
}

// foreignWorkloads names the user's workloads that run the add-on's image.
func (k Claim) foreignWorkloads(ctx context.Context, c *kube.Client, namespace string) ([]string, error) {
	var names []string
	for _, kind := range []string{"Deployment", "DaemonSet"} {
		all := kube.Ref{APIVersion: "apps/v1", Kind: kind, Namespace: namespace}
		// A DaemonSet has its template in the same field as a Deployment.
		err := c.Visit(ctx, all, kube.Query{}, func(workload *appsv1.Deployment) {
			for _, container := range workload.Spec.Template.Spec.Containers {
				if strings.HasSuffix(imageBaseName(container.Image), k.Image) {
					names = append(names, kind+" "+kube.NameOf(workload))
					return
				}
			}
		})
		if err != nil {
			return nil, kubeapi.MarkTransient(fmt.Errorf("listing the %s objects: %w", kind, err))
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
