package kubenode

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// AsKubelet connects to an API server with the credentials of the host's kubelet, which may read its own Node.
func AsKubelet(ctx context.Context, env *resource.Env, a kubeapi.API, node string) (*kube.Client, error) {
	text, err := credential.KubeletAccess(env, node)
	if err != nil {
		return nil, err
	}
	c, err := env.Kube.Open(ctx, text, a.Servers)
	return c, kubeapi.MarkTransient(err)
}

// Read connects to the API, and returns the client and the current state of a Node. If the Node does not exist, it
// returns the client, a nil Node and no error.
func Read(ctx context.Context, env *resource.Env, a kubeapi.API, name string) (
	*kube.Client, *corev1.Node, error,
) {
	c, err := a.Open(ctx, env)
	if err != nil {
		return nil, nil, err
	}
	node, err := c.Node(ctx, name, kube.Current)
	switch {
	case kube.IsNotFound(err):
		return c, nil, nil
	case err != nil:
		return nil, nil, kubeapi.MarkTransient(fmt.Errorf("reading node %s: %w", name, err))
	}
	return c, node, nil
}

// ReadOwn returns the host's Node, or nil if it does not exist. If the kubelet has no credentials or no API server
// responds, answered is false and the result is inconclusive.
//
// Callers that observe, or that wait for a later observation, should use a cached read, because thousands of nodes
// query at once. Callers that remove something based on the result must read uncached.
func ReadOwn(ctx context.Context, env *resource.Env, a kubeapi.API, node string, freshness kube.Freshness) (
	live *corev1.Node, answered bool, err error,
) {
	c, err := AsKubelet(ctx, env, a, node)
	if err == nil {
		live, err = c.Node(ctx, node, freshness)
	}
	switch {
	case err == nil:
		return live, true, nil
	case kube.IsNotFound(err):
		return nil, true, nil
	}
	return nil, false, ctx.Err() // only a cancellation counts as an error
}
