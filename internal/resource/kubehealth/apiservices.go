package kubehealth

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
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

// Look skips the APIs that the API server implements itself.
func (r APIServicesReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	return query(ctx, env, r.API, reportTime, func(ctx context.Context, c *kube.Client) ([]APIService, error) {
		list := []APIService{}
		now := env.Kernel.Now()
		var services []Service
		ref := kube.Ref{APIVersion: "apiregistration.k8s.io/v1", Kind: "APIService"}
		if err := kube.Visit(ctx, c, ref, kube.Query{}, func(o *apiServiceObject) {
			if o.Spec.Service == nil || meta.IsStatusConditionTrue(o.Status.Conditions, "Available") {
				return
			}
			why := "it has no Available condition"
			since := o.Metadata.CreationTimestamp
			if is := meta.FindStatusCondition(o.Status.Conditions, "Available"); is != nil {
				why = kube.OneLine(resource.WithReason(is.Reason, is.Message))
				since = is.LastTransitionTime
			}
			list = append(list, APIService{kube.OneLine(o.Metadata.Name), *o.Spec.Service, why, now.Sub(since.Time)})
			services = append(services, *o.Spec.Service)
		}); err != nil {
			return nil, fmt.Errorf("listing APIServices: %w", err)
		}

		states, err := backends(ctx, c, services)
		for i, a := range list {
			list[i].UnchangedFor = min(a.UnchangedFor, now.Sub(states[a.Service].changed))
		}
		return list, err
	})
}
