package addon

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// find reads an object. It returns nil if the object or its kind does not exist.
func find(ctx context.Context, c *kube.Client, r kube.Ref) (*unstructured.Unstructured, error) {
	live, err := c.Get(ctx, r)
	switch {
	case kube.IsNotFound(err):
		return nil, nil
	case err != nil:
		return nil, kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", r, err))
	}
	return live, nil
}

// readBoth returns the desired object and the live object, which is nil if it does not exist.
func readBoth(ctx context.Context, env *resource.Env, o kubeapi.Object) (
	want, live *unstructured.Unstructured, err error,
) {
	want = &unstructured.Unstructured{}
	if err := want.UnmarshalJSON(o.Object); err != nil {
		return nil, nil, fmt.Errorf("%s is not a valid Kubernetes object: %w", o.ID().Name, err)
	}

	c, err := o.API.Open(ctx, env)
	if o.API.NotCreatedYet(err) {
		return want, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	live, err = find(ctx, c, kube.RefOf(want))
	return want, live, err
}
