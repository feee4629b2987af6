package kubeapi

import (
	"context"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// PodTargetsReport finds Pods to which other Pods can connect in a test. Its result is a PodTargets.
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
	// Policies lists the user's NetworkPolicies: "shop/deny-all".
	Policies []string  `json:"policies,omitempty"`
	DNS      DNSAccess `json:"dns,omitzero"`
}

// DNSAccess describes how NetworkPolicies restrict the DNS Pods.
type DNSAccess struct {
	// Policies names those that select the Pods, in either direction.
	Policies []string `json:"policies,omitempty"`
	// Access states which Pods may send queries over UDP.
	Access kube.Access `json:"access,omitempty"`
}

// String names the policies, for a message about a failed lookup.
func (a DNSAccess) String() string {
	policies := kube.DescribePolicies(a.Policies)
	if a.Access == kube.Closed {
		return "all queries to CoreDNS are denied by " + policies
	}
	return "the traffic of CoreDNS is restricted by " + policies
}

// PodTarget is a Pod that listens on a TCP port.
type PodTarget struct {
	Name string `json:"name"` // includes the namespace: "kube-system/coredns-7f9c-x2x"
	Node string `json:"node"`
	// At holds one address per IP family, each with a TCP port.
	At []netip.AddrPort `json:"at"`
	// Shielded is true unless NetworkPolicies admit every Pod to that port. A failed connection may then be intended.
	Shielded bool `json:"shielded,omitempty"`
	// Isolated is true if any NetworkPolicy restricts incoming traffic. One that admits every Pod may not admit hosts.
	Isolated bool `json:"isolated,omitempty"`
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
func (r PodTargetsReport) Look(ctx context.Context, env *resource.Env) (PodTargets, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return PodTargets{}, err
	}

	targets := PodTargets{Pods: []PodTarget{}}
	namespace := metav1.NamespaceAll
	if r.SystemOnly {
		namespace = metav1.NamespaceSystem
	}

	var systemPolicies []*kube.NetworkPolicy
	if err := c.EachNetworkPolicy(ctx, namespace, func(p *kube.NetworkPolicy) {
		targets.Policies = append(targets.Policies, kube.NameOf(p))
		if p.Namespace == metav1.NamespaceSystem {
			systemPolicies = append(systemPolicies, p)
		}
		if slices.Contains(p.Spec.PolicyTypes, kube.Egress) {
			targets.Restricted = append(targets.Restricted, p.Namespace)
		}
	}); err != nil {
		return PodTargets{}, MarkTransient(err)
	}

	slices.Sort(targets.Restricted)
	targets.Restricted = slices.Compact(targets.Restricted)
	slices.Sort(targets.Policies)

	for _, selector := range []string{dnsPods, metricsPods} {
		pods, err := c.Pods(ctx, metav1.NamespaceSystem, selector, kube.Current)
		if err != nil {
			return PodTargets{}, MarkTransient(err)
		}
		if selector == dnsPods && len(pods) > 0 { // the replicas have the same labels and ports
			targets.DNS = dnsAccess(pods[0], systemPolicies)
		}
		for _, p := range pods {
			if target := podTarget(p, systemPolicies); len(target.At) > 0 { // empty unless the Pod is ready
				targets.Pods = append(targets.Pods, target)
			}
		}
	}
	return targets, nil
}

func dnsAccess(pod *corev1.Pod, policies []*kube.NetworkPolicy) DNSAccess {
	selecting := lists.Filter(policies, func(p *kube.NetworkPolicy) bool {
		return p.Isolates(pod, kube.Ingress) || p.Isolates(pod, kube.Egress)
	})
	access := DNSAccess{Policies: kube.PolicyNames(selecting)}
	if port, declared := firstPort(pod, corev1.ProtocolUDP); declared {
		access.Access = accessTo(pod, port, selecting)
	}
	return access
}

func accessTo(pod *corev1.Pod, port corev1.ContainerPort, policies []*kube.NetworkPolicy) kube.Access {
	isolating := lists.Filter(policies, func(p *kube.NetworkPolicy) bool { return p.Isolates(pod, kube.Ingress) })
	return kube.AccessTo(port, isolating...)
}

// podTarget returns the addresses on which a Pod listens. It returns none if the Pod is not ready or uses the host
// network.
func podTarget(pod *corev1.Pod, policies []*kube.NetworkPolicy) PodTarget {
	t := PodTarget{Name: kube.NameOf(pod), Node: pod.Spec.NodeName}
	port, declared := firstPort(pod, corev1.ProtocolTCP)
	if !declared || pod.Spec.HostNetwork || !kube.IsPodReady(pod) || pod.DeletionTimestamp != nil {
		return t
	}

	t.Shielded = accessTo(pod, port, policies) != kube.OpenToAll
	t.Isolated = slices.ContainsFunc(policies,
		func(p *kube.NetworkPolicy) bool { return p.Isolates(pod, kube.Ingress) })
	for _, ip := range pod.Status.PodIPs {
		if a, err := netip.ParseAddr(ip.IP); err == nil {
			t.At = append(t.At, netip.AddrPortFrom(a, uint16(port.ContainerPort)))
		}
	}
	return t
}

// firstPort returns the first port that a Pod declares for a protocol.
func firstPort(pod *corev1.Pod, protocol corev1.Protocol) (corev1.ContainerPort, bool) {
	for _, c := range pod.Spec.Containers {
		for _, port := range c.Ports {
			if n := port.ContainerPort; port.Protocol == protocol && n > 0 && n < 1<<16 {
				return port, true
			}
		}
	}
	return corev1.ContainerPort{}, false
}
