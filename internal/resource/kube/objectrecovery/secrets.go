package objectrecovery

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// release returns the name of the Helm release of which the object is a revision, or "".
func (c *candidate) release() string {
	if saved := c.saved.GetLabels(); c.is(secretKind) && saved["owner"] == "helm" {
		return saved["name"]
	}
	return ""
}

// examineSecret looks up the live objects that decide whether a token or a Helm revision may come back.
func (o observer) examineSecret(ctx context.Context, c *candidate) error {
	saved := c.saved.GetAnnotations()
	switch account := saved[corev1.ServiceAccountNameKey]; {
	case c.ref.Namespace == metav1.NamespaceSystem && strings.HasPrefix(c.ref.Name, "bootstrap-token-"):
		c.tokenWouldRevive = true

	case account != "":
		// Such a token has no time and no random part. For the same ServiceAccount, Kubernetes issues it again.
		live, err := o.live.GetMetadata(ctx,
			kube.Ref{APIVersion: "v1", Kind: accountKind, Namespace: c.ref.Namespace, Name: account})
		c.tokenWouldRevive = err == nil && string(live.GetUID()) == saved[corev1.ServiceAccountUIDKey]
		return ignoreNotFound(err)

	case c.release() != "":
		revision, err := o.live.First[metav1.PartialObjectMetadata](ctx, c.ref,
			kube.Query{Labels: "owner=helm,name=" + c.release()})
		c.releaseInstalled = revision != nil
		return err
	}
	return nil
}
