package kubehealth

import (
	"fmt"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestLoadBalancers(t *testing.T) {
	service := func(name string, age time.Duration, spec, address string) string {
		return fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {namespace: web, name: %s, creationTimestamp: %q},
			spec: {%s}, status: {loadBalancer: {ingress: [%s]}}}`, name, ago(age), spec, address)
	}

	const balanced = "type: LoadBalancer"
	a, env, api := kubeapitest.Start(t)
	for _, s := range []string{service("ingress", time.Hour, balanced, "{ip: 192.0.2.1}"),
		service("assigned", time.Hour, balanced, "{ip: 192.0.2.2}"), service("pending", time.Hour, balanced, ""),
		service("new", 0, balanced, ""), service("internal", time.Hour, "type: ClusterIP", ""),
		service("foreign", time.Hour, balanced+", loadBalancerClass: other", "")} {
		a.Put(s)
	}

	equal(t, look[LoadBalancers](t, a, env, LoadBalancersReport{API: api, Ingress: Service{"web", "ingress"}}),
		LoadBalancers{Ingress: []string{"192.0.2.1"}, Count: 1,
			Pending: []PendingService{{Service: Service{"web", "pending"}}}})
}
