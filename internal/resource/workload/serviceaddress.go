package workload

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// noAddress is part of the reason for a LoadBalancer Service without an address.
const noAddress = " has no external address"

// checkService returns the reason why the workload's LoadBalancer Service has no address, with its events.
func (p Rollout) checkService(ctx context.Context, c *kube.Client, now time.Time) (string, error) {
	if p.Service == "" {
		return "", nil
	}
	r := kube.Ref{APIVersion: "v1", Kind: "Service", Namespace: p.Namespace, Name: p.Service}
	service, err := kube.Read[corev1.Service](ctx, c, r)
	switch {
	case kube.IsNotFound(err):
		return r.String() + " does not exist", nil
	case err != nil || len(service.Status.LoadBalancer.Ingress) > 0:
		return "", err
	}
	return c.Explain(ctx, r.String()+noAddress, now, r), nil
}
