package kube_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
)

func TestAccessTo(t *testing.T) {
	dns := corev1.ContainerPort{Name: "dns", Protocol: corev1.ProtocolUDP, ContainerPort: 53}
	for rules, want := range map[string]kube.Access{
		"":                                      kube.Closed,
		"{}":                                    kube.OpenToAll,
		"{ports: [{port: 53}]}":                 kube.Closed,
		"{ports: [{protocol: UDP}]}":            kube.OpenToAll,
		"{ports: [{protocol: UDP, port: 54}]}":  kube.Closed,
		"{ports: [{protocol: UDP, port: dns}]}": kube.OpenToAll,
		"{ports: [{protocol: UDP, port: 50, endPort: 53}]}":                     kube.OpenToAll,
		"{from: [{namespaceSelector: {}}]}":                                     kube.OpenToAll,
		"{from: [{podSelector: {}}]}":                                           kube.OpenToSome,
		"{from: [{podSelector: {}}]}, {}":                                       kube.OpenToAll,
		"{from: [{ipBlock: {cidr: 10.0.0.0/8}}]}":                               kube.OpenToSome,
		"{from: [{namespaceSelector: {}, podSelector: {matchLabels: {a: b}}}]}": kube.OpenToSome,
	} {
		var p kube.NetworkPolicy
		if err := yaml.Unmarshal([]byte("spec: {ingress: ["+rules+"]}"), &p); err != nil {
			t.Fatal(err)
		}
		if got := kube.AccessTo(dns, &p); got != want {
			t.Errorf("AccessTo() with the rules [%s] = %d; want %d", rules, got, want)
		}
	}
}
