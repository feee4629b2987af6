package kubeapi

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// DNSServiceReport reads the Service kube-dns. Its result lists the cluster IPs.
type DNSServiceReport struct {
	API API `json:"api"`
}

// ID is the same on every host.
func (DNSServiceReport) ID() resource.ID { return resource.ID{Kind: "dns-service", Name: "cluster"} }

// Look makes one request.
func (r DNSServiceReport) Look(ctx context.Context, env *resource.Env) ([]string, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	service, err := c.Get(ctx, kube.Ref{APIVersion: "v1", Kind: "Service", Namespace: "kube-system", Name: "kube-dns"})
	if err != nil {
		return nil, err
	}
	addresses, _, err := unstructured.NestedStringSlice(service.Object, "spec", "clusterIPs")
	return addresses, err
}
