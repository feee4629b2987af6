package addon

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Class manages a StorageClass or an IngressClass. It is created as the default class unless there is one, and stops
// being the default when another class becomes one. It never becomes the default later, so it does not flap while the
// user re-creates their class, and a user can turn the annotation off.
type Class struct {
	kubeapi.Object `json:"class"`
	// Annotations lists the annotations that mark a default class. Class sets the first.
	Annotations []string `json:"annotations"`
}

// ID is named after the kind and name: "StorageClass local-path".
func (k Class) ID() resource.ID { return resource.ID{Kind: "class", Name: k.Object.ID().Name} }

// Observe compares the class as kubeapi.Object does.
func (k Class) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := k.annotated(ctx, env)
	if k.API.NotCreatedYet(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	return o.Observe(ctx, env)
}

// Apply applies the class.
func (k Class) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	o, err := k.annotated(ctx, env)
	if err != nil {
		return err
	}
	return o.Apply(ctx, env, before)
}

// annotated returns the desired class with its default-class annotation set. The annotation is "true" only if the class
// is new or already the default, and no other class is the default.
func (k Class) annotated(ctx context.Context, env *resource.Env) (kubeapi.Object, error) {
	want, live, err := readBoth(ctx, env, k.Object)
	if err != nil {
		return kubeapi.Object{}, err
	}
	annotation := k.Annotations[0] // the others are only recognized on other classes, and never set
	isDefault := live == nil || live.GetAnnotations()[annotation] == "true"
	if isDefault {
		otherIsDefault, err := k.hasOtherDefault(ctx, env, kube.RefOf(want))
		if err != nil {
			return kubeapi.Object{}, err
		}
		isDefault = !otherIsDefault
	}

	err = unstructured.SetNestedField(want.Object, fmt.Sprint(isDefault), "metadata", "annotations", annotation)
	if err != nil {
		return kubeapi.Object{}, err
	}
	o := k.Object
	o.Object, err = want.MarshalJSON()
	return o, err
}

// hasOtherDefault reports whether another class of the same kind as self is annotated as the default.
func (k Class) hasOtherDefault(ctx context.Context, env *resource.Env, self kube.Ref) (found bool, err error) {
	c, err := k.API.Open(ctx, env)
	if err != nil {
		return false, err
	}

	all := kube.Ref{APIVersion: self.APIVersion, Kind: self.Kind}
	err = c.Visit(ctx, all, kube.Query{}, func(class *metav1.PartialObjectMetadata) {
		for _, annotation := range k.Annotations {
			found = found || (class.Name != self.Name && class.Annotations[annotation] == "true")
		}
	})
	if err != nil {
		return false, kubeapi.MarkTransient(fmt.Errorf("listing the %s objects: %w", self.Kind, err))
	}
	return found, nil
}
