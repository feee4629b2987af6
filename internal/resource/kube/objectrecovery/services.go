package objectrecovery

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
)

func clusterIP(ip string) string { return "cluster IP " + ip }

func nodePort(port any) string { return fmt.Sprint("node port ", port) }

// addressesOf returns the cluster IPs and node ports of a Service. No other Service can have them.
func addressesOf(s *corev1.Service) (addresses []string) {
	for _, ip := range s.Spec.ClusterIPs {
		if ip != corev1.ClusterIPNone {
			addresses = append(addresses, clusterIP(ip))
		}
	}
	for _, p := range append(slices.Clone(s.Spec.Ports), corev1.ServicePort{NodePort: s.Spec.HealthCheckNodePort}) {
		if p.NodePort != 0 && !slices.Contains(addresses, nodePort(p.NodePort)) {
			addresses = append(addresses, nodePort(p.NodePort))
		}
	}
	return addresses
}

// liveAddresses maps each cluster IP and node port to the name of its Service.
func liveAddresses(ctx context.Context, live *kube.Client) (map[string]string, error) {
	holders := map[string]string{}
	err := live.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: serviceKind}, kube.Query{}, func(s *corev1.Service) {
		for _, address := range addressesOf(s) {
			holders[address] = kube.NameOf(s)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("listing Services: %w", err)
	}
	return holders, nil
}

// giveUpAddresses decides which addresses of a Service must change, because other Services have taken them.
func (s *step) giveUpAddresses(holders map[string]string) {
	var messages []string
	for _, address := range addressesOf(typed[corev1.Service](s.saved)) {
		if holder, taken := holders[address]; taken {
			s.takenAddresses = append(s.takenAddresses, address)
			messages = append(messages, address+" changes, because the Service "+holder+" has it now")
		}
	}
	s.message = strings.Join(messages, "; ")
}

// removeAddresses removes addresses from a Service, so that the API server allocates others.
func removeAddresses(service *unstructured.Unstructured, taken []string) {
	spec, _ := service.Object["spec"].(map[string]any)
	ips, _, _ := unstructured.NestedStringSlice(spec, "clusterIPs")
	if slices.ContainsFunc(ips, func(ip string) bool { return slices.Contains(taken, clusterIP(ip)) }) {
		delete(spec, "clusterIP")
		delete(spec, "clusterIPs")
	}
	if slices.Contains(taken, nodePort(spec["healthCheckNodePort"])) {
		delete(spec, "healthCheckNodePort")
	}

	ports, _ := spec["ports"].([]any)
	for _, item := range ports {
		if port, _ := item.(map[string]any); slices.Contains(taken, nodePort(port["nodePort"])) {
			delete(port, "nodePort")
		}
	}
}
