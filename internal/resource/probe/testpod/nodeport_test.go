package testpod

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestServiceDoesWithoutANodePortThatItCannotGet(t *testing.T) {
	for name, c := range map[string]struct {
		noProxy   bool
		rejection int
		want      corev1.ServiceType
		ranges    []string
	}{
		"granted":       {want: corev1.ServiceTypeNodePort, ranges: []string{"10.0.0.0/8"}},
		"quota":         {rejection: http.StatusForbidden, want: corev1.ServiceTypeClusterIP},
		"full range":    {rejection: http.StatusInternalServerError, want: corev1.ServiceTypeClusterIP},
		"no kube-proxy": {noProxy: true, want: corev1.ServiceTypeClusterIP},
	} {
		a, env, api := kubeapitest.Start(t)
		if !c.noProxy {
			a.Put(`{apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-system, name: kube-proxy},
				data: {config.conf: "{mode: nftables, nodePortAddresses: [10.0.0.0/8]}"}}`)
		}
		var rejected atomic.Bool
		a.SetFailure(func(r *http.Request) *kubetest.Failure {
			if c.rejection == 0 || !strings.Contains(r.URL.Path, "/services/") || rejected.Swap(true) {
				return nil
			}
			return &kubetest.Failure{Code: c.rejection, Message: name}
		})
		client, err := api.Open(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}

		proxy, err := Deploy{Name: "t", NodePort: true}.create(t.Context(), client)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		service, err := client.Read[corev1.Service](t.Context(), serviceRef("t"))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if service.Spec.Type != c.want || !slices.Equal(proxy.NodePortAddresses, c.ranges) {
			t.Errorf("%s: got a %s Service and %q, want %s and %q", name, service.Spec.Type, proxy.NodePortAddresses,
				c.want, c.ranges)
		}
	}
}
