package workload

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// checkService returns the reason why the workload's LoadBalancer Service has no external address, with the Service's
// events. It returns the zero Condition if the Service has an address, or if the workload has no such Service.
func (p Rollout) checkService(ctx context.Context, c *kube.Client, now time.Time) (condition.Condition, error) {
	if p.Service == "" {
		return condition.Condition{}, nil
	}

	r := kube.Ref{APIVersion: "v1", Kind: "Service", Namespace: p.Namespace, Name: p.Service}
	service, err := c.Read[corev1.Service](ctx, r)
	switch {
	case kube.IsNotFound(err):
		return condition.New(condition.NotFound, r.String(), r.String()+" does not exist"), nil
	case err != nil:
		return condition.Condition{}, err
	case len(service.Status.LoadBalancer.Ingress) > 0:
		return condition.Condition{}, nil
	}
	return condition.New(condition.NoExternalAddress, r.String(),
		c.Explain(ctx, r.String()+" has no external address", now, r)), nil
}
