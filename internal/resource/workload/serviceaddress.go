package workload

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// checkService returns the reason why the workload's LoadBalancer Service has no address, with its events.
func (p Rollout) checkService(ctx context.Context, c *kube.Client, now time.Time) (condition.Condition, error) {
	if p.Service == "" {
		return condition.Condition{}, nil
	}

	r := kube.Ref{APIVersion: "v1", Kind: "Service", Namespace: p.Namespace, Name: p.Service}
	service, err := kube.Read[corev1.Service](ctx, c, r)
	switch {
	case kube.IsNotFound(err):
		return condition.New(condition.NotFound, r.String(), r.String()+" does not exist"), nil
	case err != nil || len(service.Status.LoadBalancer.Ingress) > 0:
		return condition.Condition{}, err
	}
	return condition.New(condition.NoExternalAddress, r.String(),
		c.Explain(ctx, r.String()+" has no external address", now, r)), nil
}
