package kubehealth

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// dryRunTime is the time limit of a dry run. It exceeds a webhook's default timeout of 10 s, after which the API server
// names the webhook.
const dryRunTime = 13 * time.Second

// dryRun sends an object through admission without storing it. It returns nil if the API accepts the object.
func dryRun(ctx context.Context, c *kube.Client, object map[string]any) *condition.Condition {
	ctx, cancel := context.WithTimeout(ctx, dryRunTime)
	defer cancel()
	_, err := c.Apply(ctx, &unstructured.Unstructured{Object: object}, true)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return new(condition.New(condition.NoResponse, "", "the dry run got no response within "+dryRunTime.String()))
	}
	return new(kube.Rejection(err))
}
