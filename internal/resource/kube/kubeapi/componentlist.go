package kubeapi

import (
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// listComponents returns the objects of a kind that belong to any component, so that a plan needs only one request for
// each kind. The list is a consistent read, like a request for one object. Callers must not modify it.
func listComponents(ctx context.Context, memo *resource.Memo, c *kube.Client, kind kube.Kind) (
	[]unstructured.Unstructured, error,
) {
	type key struct {
		client *kube.Client
		kind   kube.Ref
	}
	of := kube.Ref{APIVersion: kind.APIVersion, Kind: kind.Kind}
	return memo.Memoize(key{c, of}, func() ([]unstructured.Unstructured, error) {
		return c.List(ctx, of, ComponentLabel+","+ManagedByLabel+"="+ManagedBy)
	})
}

// ReadComponentObject reads an object of a component. With a memo, it prefers the list that all objects of the kind
// share. Callers must not modify the result.
func (a API) ReadComponentObject(ctx context.Context, memo *resource.Memo, c *kube.Client, r kube.Ref) (
	*unstructured.Unstructured, error,
) {
	if live, err := a.findListed(ctx, memo, c, r); live != nil || err != nil {
		return live, err
	}
	return c.Get(ctx, r)
}

// findListed looks up an object in the list of the components' objects of its kind, which is read once and kept in
// memo. It returns nil if there is no such list or the object is not in it, and the caller must then read the object by
// itself. It fails only if the API server does not respond.
func (a API) findListed(ctx context.Context, memo *resource.Memo, c *kube.Client, r kube.Ref) (
	*unstructured.Unstructured, error,
) {
	kind, kindErr := kube.KindOf(r.APIVersion, r.Kind)
	// Kinds whose objects are mostly made by kubelets, controllers or users are not listed by label.
	if memo == nil || a.New || kindErr != nil || kind.Made {
		return nil, nil
	}
	all, err := listComponents(ctx, memo, c, kind)
	if _, unreachable := errors.AsType[*kube.UnreachableError](err); unreachable {
		return nil, err
	}

	// After any other error, the caller falls back to reading the object by itself.
	for _, live := range all {
		if kube.RefOf(&live) == r {
			return &live, nil
		}
	}
	return nil, nil
}
