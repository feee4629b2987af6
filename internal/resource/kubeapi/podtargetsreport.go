package kubeapi

import (
	"context"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// PodTargetsReport finds Pods that every other Pod should be able to reach. Its result is a PodTargets.
type PodTargetsReport struct {
	API API `json:"api"`
	// SystemOnly ignores the NetworkPolicies outside kube-system, whose number grows with the cluster.
	SystemOnly bool `json:"systemOnly,omitempty"`
}

// PodTargets holds the targets for a test of the Pod network.
type PodTargets struct {
	// Pods lists the DNS Pods, which any Pod may query, followed by the metrics-server Pods.
	Pods []PodTarget `json:"pods"`
	// Restricted lists the namespaces with an egress NetworkPolicy. Failed connections from them may be intended.
	Restricted []string `json:"restricted,omitempty"`
	// Policies lists all NetworkPolicies: "shop/deny-all".
	Policies []string `json:"policies,omitempty"`
}

// PodTarget is a Pod that listens on a TCP port.
type PodTarget struct {
	Name string `json:"name"` // includes the namespace: "kube-system/coredns-7f9c-x2x"
	Node string `json:"node"`
	// At holds one address per IP family, each with a TCP port.
	At []netip.AddrPort `json:"at"`
}

// Labels of the target Pods, as in kubeadm and the upstream manifests.
const (
	dnsPods     = "k8s-app=kube-dns"
	metricsPods = "k8s-app=metrics-server"
)

// ID is the same on every host.
func (r PodTargetsReport) ID() resource.ID { return resource.ID{Kind: "pod-targets", Name: "cluster"} }

// Look returns the targets for a test of the Pod network, which are the ready DNS and metrics-server Pods, and the
// NetworkPolicies that may block the test. It selects the Pods by label, because a cluster may have a hundred thousand
// others.
func (r PodTargetsReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}

	targets := PodTargets{Pods: []PodTarget{}}
	selectors := []string{dnsPods, metricsPods}
	policies := kube.Ref{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy"}
	if r.SystemOnly {
		policies.Namespace = metav1.NamespaceSystem
	}

	if err := c.Visit(ctx, policies, kube.Query{Read: kube.Cached}, func(p *networkPolicy) {
		targets.Policies = append(targets.Policies, kube.NameOf(p))
		if p.Namespace == metav1.NamespaceSystem {
			// The policy may block access to metrics-server on purpose, but every Pod must be able to reach DNS.
			selectors = []string{dnsPods}
		}
		if slices.Contains(p.Spec.PolicyTypes, "Egress") {
			targets.Restricted = append(targets.Restricted, p.Namespace)
		}
	}); err != nil {
		return nil, MarkTransient(err)
	}

	slices.Sort(targets.Restricted)
	targets.Restricted = slices.Compact(targets.Restricted)
	slices.Sort(targets.Policies)

	for _, selector := range selectors {
		pods, err := c.Pods(ctx, metav1.NamespaceSystem, selector, kube.Current)
		if err != nil {
			return nil, MarkTransient(err)
		}
		for _, p := range pods {
			if target := podTarget(p); len(target.At) > 0 { // empty unless the Pod is ready to be tested
				targets.Pods = append(targets.Pods, target)
			}
		}
	}
	return targets, nil
}

// networkPolicy holds the fields of a NetworkPolicy that the report reads.
type networkPolicy struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		PolicyTypes []string `json:"policyTypes"`
	} `json:"spec"`
}

// podTarget returns the addresses on which a Pod listens. It returns none if the Pod is not ready or uses the host
// network.
func podTarget(pod *corev1.Pod) PodTarget {
	t := PodTarget{Name: kube.NameOf(pod), Node: pod.Spec.NodeName}
	if pod.Spec.HostNetwork || !kube.IsPodReady(pod) || pod.DeletionTimestamp != nil {
		return t
	}
	port := tcpPort(pod)
	for _, ip := range pod.Status.PodIPs {
		if a, err := netip.ParseAddr(ip.IP); err == nil && port != 0 {
			t.At = append(t.At, netip.AddrPortFrom(a, port))
		}
	}
	return t
}

// tcpPort returns the first TCP port that a Pod declares.
func tcpPort(pod *corev1.Pod) uint16 {
	for _, c := range pod.Spec.Containers {
		for _, port := range c.Ports {
			if n := port.ContainerPort; port.Protocol == corev1.ProtocolTCP && n > 0 && n < 1<<16 {
				return uint16(n)
			}
		}
	}
	return 0
}
