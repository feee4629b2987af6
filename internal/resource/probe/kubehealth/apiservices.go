package kubehealth

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// APIServicesReport finds aggregated APIs that are not available. Its result is a list of APIService. It reads the API
// server's own verdict, and sends no request to an aggregated API.
type APIServicesReport struct {
	API kubeapi.API `json:"api"`
}

// APIService describes an aggregated API that is not available.
type APIService struct {
	Name    string  `json:"name"`
	Service Service `json:"service"`
	// Why quotes the Available condition.
	Why string `json:"why"`
	// UnchangedFor is the time since the condition or the Service's endpoints last changed.
	UnchangedFor time.Duration `json:"unchangedFor"`
}

type apiServiceObject struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     clientConfig      `json:"spec"`
	Status   struct {
		Conditions []metav1.Condition `json:"conditions"`
	} `json:"status"`
}

// ID is the same on every host.
func (APIServicesReport) ID() resource.ID { return resource.ID{Kind: "api-services", Name: "cluster"} }

// Look returns the aggregated APIs that are not Available. It skips the APIs without a Service, which the API server
// implements itself.
func (r APIServicesReport) Look(ctx context.Context, env *resource.Env) ([]APIService, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) ([]APIService, error) {
		unavailable := []APIService{}
		now := env.Kernel.Now()
		var services []Service
		ref := kube.Ref{APIVersion: "apiregistration.k8s.io/v1", Kind: "APIService"}
		if err := c.Visit(ctx, ref, kube.Query{}, func(o *apiServiceObject) {
			if o.Spec.Service == nil || meta.IsStatusConditionTrue(o.Status.Conditions, "Available") {
				return
			}
			why := "it has no Available condition"
			since := o.Metadata.CreationTimestamp
			if available := meta.FindStatusCondition(o.Status.Conditions, "Available"); available != nil {
				why = kube.OneLine(resource.WithReason(available.Reason, available.Message))
				since = available.LastTransitionTime
			}
			unavailable = append(unavailable, APIService{Name: kube.OneLine(o.Metadata.Name), Service: *o.Spec.Service,
				Why: why, UnchangedFor: now.Sub(since.Time)})
			services = append(services, *o.Spec.Service)
		}); err != nil {
			return nil, fmt.Errorf("listing APIServices: %w", err)
		}

		// A change of the Service's endpoints also counts as a change of the API.
		states, err := backends(ctx, c, services)
		for i, a := range unavailable {
			unavailable[i].UnchangedFor = min(a.UnchangedFor, now.Sub(states[a.Service].changed))
			// If Pods are ready, the API server may be unable to reach them.
			if ready := states[a.Service].readyPods; len(ready) > 0 {
				if pod, err := c.Read[corev1.Pod](ctx, kube.PodRef(a.Service.Namespace, ready[0])); err == nil {
					unavailable[i].Why = c.ExplainIsolation(ctx, a.Why, pod, kube.Ingress)
				}
			}
		}
		return unavailable, err
	})
}
