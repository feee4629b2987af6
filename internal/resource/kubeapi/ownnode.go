package kubeapi

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
)

// asKubelet connects to an API server with the credentials of the host's kubelet, which may read its own Node.
func (a API) asKubelet(ctx context.Context, env *resource.Env, node string) (*kube.Client, error) {
	text, err := credential.KubeletAccess(env, node)
	if err != nil {
		return nil, err
	}
	c, err := env.Kube.Open(ctx, text, a.Servers)
	return c, markTransient(err)
}

// node reads a Node. It returns nil if the Node does not exist.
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
		return nil, nil, markTransient(fmt.Errorf("reading node %s: %w", name, err))
	}
	return c, node, nil
}

// getFunc reads an object, either from the API server's cache or uncached.
type getFunc func(c *kube.Client, ctx context.Context, of kube.Ref) (*unstructured.Unstructured, error)

// ownNode returns the host's Node, or nil if it does not exist. If the kubelet has no credentials or no API server
// responds, asked is false and the result is inconclusive.
//
// Callers that observe, or that wait for a later observation, should use a cached read, because thousands of nodes
// query at once. Callers that remove something based on the result must read uncached.
func (a API) ownNode(ctx context.Context, env *resource.Env, node string, read getFunc) (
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
