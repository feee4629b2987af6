package drain

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/labelindex"
	"github.com/kubewright/kubewright/internal/resource"
)

// service is a Service for which kube-proxy sends requests to the Pods that it selects.
type service struct {
	namespace, name string
	pods            labels.Selector
}

// serviceIndex finds the Services of a Pod.
type serviceIndex = labelindex.Selectors[service]

// servicesWithoutPreStop returns the sorted names of the Services that may drop requests when the Pods are evicted. A
// kubelet stops a Pod while other nodes still send it requests, unless a preStop hook delays that. The result is only
// advice, so it is empty if the Services cannot be read.
func servicesWithoutPreStop(ctx context.Context, memo *resource.Memo, c *kube.Client, pods []*corev1.Pod) []string {
	pods = lists.Filter(pods, func(pod *corev1.Pod) bool {
		isEndpoint := kube.IsPodReady(pod) && pod.DeletionTimestamp == nil
		return isEndpoint && !hasPreStop(pod)
	})
	if len(pods) == 0 {
		return nil
	}

	type key struct{}
	services, err := memo.Memoize(key{}, func() (serviceIndex, error) { return readServices(ctx, c) })
	if err != nil {
		return nil
	}

	var names []string
	for _, pod := range pods {
		for _, s := range services.Candidates(pod.Namespace, pod.Labels) {
			if s.namespace == pod.Namespace && s.pods.Matches(labels.Set(pod.Labels)) {
				names = append(names, s.namespace+"/"+s.name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// hasPreStop reports whether a container of a Pod has a preStop hook. Sidecars are among the init containers.
func hasPreStop(pod *corev1.Pod) bool {
	return slices.ContainsFunc(slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers),
		func(c corev1.Container) bool { return c.Lifecycle != nil && c.Lifecycle.PreStop != nil })
}

// readServices lists the Services of all namespaces whose Pods need a preStop delay.
func readServices(ctx context.Context, c *kube.Client) (serviceIndex, error) {
	ctx, cancel := context.WithTimeout(ctx, forecastTime)
	defer cancel()

	services := serviceIndex{}
	err := c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Service"}, kube.Query{}, func(s *corev1.Service) {
		if needsPreStop(s) {
			pods := labels.SelectorFromSet(s.Spec.Selector)
			services.Add([]string{s.Namespace}, pods, service{namespace: s.Namespace, name: s.Name, pods: pods})
		}
	})
	return services, err
}

// needsPreStop reports whether the Pods of a Service must outlive their endpoints, and are not known to do so already.
func needsPreStop(s *corev1.Service) bool {
	switch s.Namespace + "/" + s.Name {
	case "kube-system/kube-dns", "traefik/traefik": // they delay their exit: lameduck, requestAcceptGraceTimeout
		return false
	case "kube-system/calico-typha": // its clients connect to the Pods directly, and reconnect
		return false
	}
	proxied := s.Spec.ClusterIP != corev1.ClusterIPNone && s.Spec.Type != corev1.ServiceTypeExternalName
	return proxied && len(s.Spec.Selector) > 0
}
