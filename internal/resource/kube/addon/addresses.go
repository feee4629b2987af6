package addon

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// ServiceAddresses publishes addresses in the status of a LoadBalancer Service that no controller manages. They have
// the IP mode Proxy, so kube-proxy neither intercepts nor binds them.
type ServiceAddresses struct {
	kubeapi.API `json:"api"`
	Namespace   string   `json:"namespace"`
	Name        string   `json:"name"`
	Addresses   []string `json:"addresses"`
}

// ID is named after the Service.
func (k ServiceAddresses) ID() resource.ID {
	return resource.ID{Kind: "service-addresses", Name: k.Namespace + "/" + k.Name}
}

func (k ServiceAddresses) ref() kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "Service", Namespace: k.Namespace, Name: k.Name}
}

// Observe records the published "addresses".
func (k ServiceAddresses) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, err := k.API.Open(ctx, env)
	if k.API.NotCreatedYet(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	service, err := c.Read[corev1.Service](ctx, k.ref())
	if kube.IsNotFound(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, kubeapi.MarkTransient(fmt.Errorf("reading %s: %w", k.ref(), err))
	}

	var addresses []string
	for _, entry := range service.Status.LoadBalancer.Ingress {
		addresses = append(addresses, entry.IP)
	}
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"addresses": strings.Join(addresses, ", ")}}, nil
}

// Diff reports a change of the addresses.
func (k ServiceAddresses) Diff(o resource.Observed) []resource.Change {
	if want := strings.Join(k.Addresses, ", "); o.Value("addresses") != want {
		return []resource.Change{{What: "addresses", Old: o.Value("addresses"), New: want}}
	}
	return nil
}

// Apply replaces the published addresses.
func (k ServiceAddresses) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := k.API.Open(ctx, env)
	if err != nil {
		return err
	}
	var entries []corev1.LoadBalancerIngress
	for _, a := range k.Addresses {
		entries = append(entries, corev1.LoadBalancerIngress{IP: a, IPMode: new(corev1.LoadBalancerIPModeProxy)})
	}

	patch, err := json.Marshal(map[string]any{"status": map[string]any{"loadBalancer": map[string]any{
		"ingress": entries}}})
	if err != nil {
		return err
	}
	if _, err := c.Patch(ctx, k.ref(), types.MergePatchType, patch, "status"); err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("publishing the addresses of %s: %w", k.ref(), err))
	}
	return nil
}
