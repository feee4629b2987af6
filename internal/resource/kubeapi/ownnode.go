package kubeapi

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
)

// asKubelet reaches an API server as the kubelet of the machine, which may read its own node.
func (a API) asKubelet(ctx context.Context, env *resource.Env, node string) (*kube.Client, error) {
	text, err := credential.KubeletAccess(env, node)
	if err != nil {
		return nil, err
	}
	c, err := env.Kube.Open(ctx, text, a.Servers)
	return c, passing(err)
}

// node reads a node; nil if the API has none.
func (a API) node(ctx context.Context, env *resource.Env, name string) (
	*kube.Client, *unstructured.Unstructured, error,
) {
	c, err := a.open(ctx, env)
	if err != nil {
		return nil, nil, err
	}
	node, err := c.Get(ctx, nodeRef(name))
	switch {
	case kube.IsNotFound(err):
		return c, nil, nil
	case err != nil:
		return nil, nil, passing(fmt.Errorf("reading the node %s: %w", name, err))
	}
	return c, node, nil
}

// reading is how an object is read: as the server remembers it, or uncached.
type reading func(c *kube.Client, ctx context.Context, of kube.Ref) (*unstructured.Unstructured, error)

// ownNode is the node of the machine as the API has it; nil if the API has none. Whether it has one is not asked if
// the kubelet has no credentials or no API server answers: then asked is false, and nothing follows from it.
//
// It is read as the server remembers it, by who looks and by who waits for what is looked at afterwards: thousands of
// nodes ask at once. Who takes something away by it has it read uncached.
func (a API) ownNode(ctx context.Context, env *resource.Env, node string, read reading) (
	live *unstructured.Unstructured, asked bool, err error,
) {
	c, err := a.asKubelet(ctx, env, node)
	if err == nil {
		live, err = read(c, ctx, nodeRef(node))
	}
	switch {
	case err == nil:
		return live, true, nil
	case kube.IsNotFound(err):
		return nil, true, nil
	}
	return nil, false, ctx.Err()
}
