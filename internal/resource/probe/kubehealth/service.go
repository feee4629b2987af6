package kubehealth

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Service identifies the Service of a webhook or an aggregated API.
type Service struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// String returns the namespace and name: "kube-system/metrics-server".
func (s Service) String() string { return kube.OneLine(s.Namespace + "/" + s.Name) }

// backend is the state of a Service's endpoints.
type backend struct {
	// problem is empty if the Service has a ready endpoint.
	problem string
	// changed is the time of the last change of the endpoints, if it is known.
	changed time.Time
	// readyPods lists each Pod once, although a dual-stack Service has two endpoints for it.
	readyPods []string
}

type endpointSlice struct {
	Metadata  metav1.ObjectMeta `json:"metadata"`
	Endpoints []struct {
		Conditions struct {
			Ready *bool `json:"ready"` // nil means ready
		} `json:"conditions"`
		TargetRef corev1.ObjectReference `json:"targetRef"`
	} `json:"endpoints"`
}

// backends concurrently reads the state of the Services' endpoints. A Service that is listed twice is read once.
func backends(ctx context.Context, c *kube.Client, services []Service) (map[Service]backend, error) {
	result := map[Service]backend{}
	started := map[Service]bool{}
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(maxRequests)
	for _, s := range services {
		if started[s] {
			continue
		}

		started[s] = true
		g.Go(func() error {
			b, err := s.backend(ctx, c)
			if err != nil {
				return fmt.Errorf("reading the endpoints of Service %s: %w", s, err)
			}
			mu.Lock()
			defer mu.Unlock()
			result[s] = b
			return nil
		})
	}
	return result, g.Wait()
}

// ReadyReport tells whether a Service has a ready endpoint. Its result is a bool.
type ReadyReport struct {
	API     kubeapi.API `json:"api"`
	Service Service     `json:"service"`
}

// ID is named after the Service.
func (r ReadyReport) ID() resource.ID {
	return resource.ID{Kind: "service-ready", Name: r.Service.String()}
}

// Look reads the Service's EndpointSlices.
func (r ReadyReport) Look(ctx context.Context, env *resource.Env) (bool, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return false, err
	}
	b, err := r.Service.backend(ctx, c)
	return b.problem == "", err
}

// backend reads the Service and its EndpointSlices. The result has a problem if the Service is missing or has no ready
// endpoint. An ExternalName Service needs no endpoints, and so has no problem.
func (s Service) backend(ctx context.Context, c *kube.Client) (backend, error) {
	service, err := c.Read[corev1.Service](ctx, coreRef("Service", s.Namespace, s.Name))
	if kube.IsNotFound(err) {
		return backend{problem: "Service " + s.String() + " does not exist"}, nil
	}
	if err != nil || service.Spec.Type == corev1.ServiceTypeExternalName {
		return backend{}, err
	}

	// The first ready endpoint clears the problem.
	b := backend{problem: "Service " + s.String() + " has no ready endpoints"}
	ref := kube.Ref{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice", Namespace: s.Namespace}
	err = c.Visit(ctx, ref, kube.Query{Labels: "kubernetes.io/service-name=" + s.Name}, func(e *endpointSlice) {
		trigger := e.Metadata.Annotations[corev1.EndpointsLastChangeTriggerTime]
		if at, err := time.Parse(time.RFC3339, trigger); err == nil {
			b.changed = later(b.changed, at)
		}
		for _, endpoint := range e.Endpoints {
			if ready := endpoint.Conditions.Ready; ready == nil || *ready { // nil means ready
				b.problem = ""
				b.readyPods = lists.AppendNew(b.readyPods, endpoint.TargetRef.Name)
			}
		}
	})
	return b, err
}
