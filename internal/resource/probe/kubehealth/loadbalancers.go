package kubehealth

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// LoadBalancersReport reads the addresses of LoadBalancer Services. Its result is a LoadBalancers.
type LoadBalancersReport struct {
	API kubeapi.API `json:"api"`
	// Ingress is the Service of the ingress add-on. Its rollout reports a missing address.
	Ingress Service `json:"ingress"`
}

// LoadBalancers is the result of a LoadBalancersReport.
type LoadBalancers struct {
	// Ingress lists the addresses of the ingress add-on.
	Ingress []string `json:"ingress,omitempty"`
	// Pending describes the first Services that have no address, and Count is the number of all of them.
	Pending []PendingService `json:"pending,omitempty"`
	Count   int              `json:"count,omitempty"`
}

// PendingService is a LoadBalancer Service without an address.
type PendingService struct {
	Service
	// Why quotes the Service's events, if it has any.
	Why string `json:"why,omitempty"`
}

const (
	// assignTime is the time within which a new Service gets an address.
	assignTime = 10 * time.Second
	// maxPending is the number of Services whose events are read.
	maxPending = 5
)

// ID is the same on every host.
func (LoadBalancersReport) ID() resource.ID {
	return resource.ID{Kind: "load-balancers", Name: "cluster"}
}

// Look returns the addresses of the ingress add-on, and the other LoadBalancer Services that are overdue for an
// address. It skips Services with a loadBalancerClass, which belong to another implementation.
func (r LoadBalancersReport) Look(ctx context.Context, env *resource.Env) (LoadBalancers, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) (LoadBalancers, error) {
		var result LoadBalancers
		now := env.Kernel.Now()
		selected := kube.Query{Fields: "spec.type=LoadBalancer"}
		if err := c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Service"}, selected, func(s *corev1.Service) {
			name := Service{Namespace: s.Namespace, Name: s.Name}
			addresses := s.Status.LoadBalancer.Ingress
			switch {
			case name == r.Ingress:
				for _, a := range addresses {
					result.Ingress = append(result.Ingress, kube.OneLine(cmp.Or(a.IP, a.Hostname)))
				}
			case len(addresses) > 0, s.Spec.LoadBalancerClass != nil, s.DeletionTimestamp != nil:
				// The Service is not waiting for an address from this implementation.
			case now.Sub(s.CreationTimestamp.Time) > assignTime:
				// Count every overdue Service, but describe only the first few.
				result.Count++
				if result.Count <= maxPending {
					result.Pending = append(result.Pending, PendingService{Service: name})
				}
			}
		}); err != nil {
			return result, fmt.Errorf("listing LoadBalancer Services: %w", err)
		}

		// Quote what Kubernetes reports about each Service, such as its Warning events.
		for i, p := range result.Pending {
			result.Pending[i].Why = c.Explain(ctx, "", now, coreRef("Service", p.Namespace, p.Name))
		}
		return result, nil
	})
}
