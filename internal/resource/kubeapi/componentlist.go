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
	return resource.Memoize(memo, key{c, of}, func() ([]unstructured.Unstructured, error) {
		return c.List(ctx, of, ComponentLabel+","+ManagedByLabel+"="+ManagedBy)
	})
}

// listedUnchanged returns the live object if the list that a plan makes for pruning shows that it needs no change.
// Otherwise it returns nil, and the object must be read. It fails only if the API server does not respond.
func (k Object) listedUnchanged(ctx context.Context, memo *resource.Memo, c *kube.Client,
	want *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	r := kube.RefOf(want)
	kind, unknown := kube.KindOf(r.APIVersion, r.Kind)
	if memo == nil || k.API.New || unknown != nil || kind.Made {
		return nil, nil
	}
	all, err := listComponents(ctx, memo, c, kind)
	if _, unreachable := errors.AsType[*kube.UnreachableError](err); unreachable {
		return nil, k.failed("reading", err)
	}
	for _, live := range all {
		if kube.RefOf(&live) == r && live.GetDeletionTimestamp() == nil && alreadyApplied(&live, want) {
			return &live, nil
		}
	}
	return nil, nil
}
