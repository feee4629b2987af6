package objectset

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// checkOwnersExist refuses an object that names an owner which the cluster does not have, as in an export from another
// cluster. The garbage collector would delete the object, or that reference, after each apply. Like the collector, it
// draws no conclusion from an owner that cannot be looked up.
func checkOwnersExist(ctx context.Context, c *kube.Client, want *unstructured.Unstructured) error {
	for _, o := range want.GetOwnerReferences() {
		r := kube.Ref{APIVersion: o.APIVersion, Kind: o.Kind, Name: o.Name}
		kind, err := c.Kind(ctx, r.APIVersion, r.Kind)
		if err != nil || !addressable(r) {
			continue
		}
		if kind.Namespaced {
			r.Namespace = want.GetNamespace()
		}
		live, err := c.GetMetadata(ctx, r)
		hasOtherUID := err == nil && live.GetUID() != o.UID
		if kube.IsNotFound(err) || hasOtherUID {
			return refusal("its owner " + describe(r) + " does not exist with that UID, so Kubernetes would delete " +
				"it; remove metadata.ownerReferences, or the whole object if its owner creates it")
		}
	}
	return nil
}
