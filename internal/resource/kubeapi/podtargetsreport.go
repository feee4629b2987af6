package kubeapi

import (
	"context"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// PodTargetsReport looks for Pods that all others should reach. It finds a PodTargets.
type PodTargetsReport struct {
	API API `json:"api"`
}

// PodTargets are Pods to try the network with.
type PodTargets struct {
	// Pods are those of DNS, which everybody may ask, then those of metrics-server.
	Pods []PodTarget `json:"pods"`
	// Restricted are the namespaces with a NetworkPolicy on what Pods send: what these do not reach may be meant.
	Restricted []string `json:"restricted,omitempty"`
	// Policies are all NetworkPolicies: "shop/deny-all".
	Policies []string `json:"policies,omitempty"`
}

// PodTarget is a Pod that listens.
type PodTarget struct {
	Name string `json:"name"` // with its namespace: "kube-system/coredns-7f9c-x2x"
	Node string `json:"node"`
	// At are its addresses, one of each family, with a port of TCP.
	At []netip.AddrPort `json:"at"`
}

// Labels of Pods that are targets, as kubeadm and Kubernetes' own manifests have them.
const (
	dnsPods     = "k8s-app=kube-dns"
	metricsPods = "k8s-app=metrics-server"
)

// ID is the same everywhere.
func (r PodTargetsReport) ID() resource.ID { return resource.ID{Kind: "pod-targets", Name: "cluster"} }

// Look asks for a few Pods by their labels: a cluster may have a hundred thousand others.
func (r PodTargetsReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	c, err := r.API.open(ctx, env)
	if err != nil {
		return nil, err
	}
	policies, err := c.ListCached(ctx, kube.Ref{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy"}, "")
	if err != nil {
		return nil, passing(err)
	}
	found := PodTargets{Pods: []PodTarget{}}
	labels := []string{dnsPods, metricsPods}
	for _, p := range policies {
		found.Policies = append(found.Policies, p.GetNamespace()+"/"+p.GetName())
		if p.GetNamespace() == metav1.NamespaceSystem {
			labels = []string{dnsPods} // all others may be closed
		}
		if limitsEgress(&p) && !slices.Contains(found.Restricted, p.GetNamespace()) {
			found.Restricted = append(found.Restricted, p.GetNamespace())
		}
	}
	slices.Sort(found.Policies)
	for _, l := range labels {
		pods, err := c.List(ctx, kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: metav1.NamespaceSystem}, l)
		if err != nil {
			return nil, passing(err)
		}
		for _, p := range pods {
			if t := podTarget(&p); len(t.At) > 0 {
				found.Pods = append(found.Pods, t)
			}
		}
	}
	return found, nil
}

// limitsEgress says whether a NetworkPolicy limits what Pods send.
func limitsEgress(p *unstructured.Unstructured) bool {
	types, _, _ := unstructured.NestedStringSlice(p.Object, "spec", "policyTypes")
	return slices.Contains(types, "Egress")
}

// podTarget is where a Pod listens; nowhere if it is not ready, or has the network of its node.
func podTarget(p *unstructured.Unstructured) PodTarget {
	t := PodTarget{Name: p.GetNamespace() + "/" + p.GetName()}
	t.Node, _, _ = unstructured.NestedString(p.Object, "spec", "nodeName")
	onHost, _, _ := unstructured.NestedBool(p.Object, "spec", "hostNetwork")
	if ready, _, _ := condition(p, "Ready"); onHost || ready != "True" || p.GetDeletionTimestamp() != nil {
		return t
	}
	port := tcpPort(p)
	addresses, _, _ := unstructured.NestedSlice(p.Object, "status", "podIPs")
	for _, item := range addresses {
		has, _ := item.(map[string]any)
		text, _ := has["ip"].(string)
		if a, err := netip.ParseAddr(text); err == nil && port != 0 {
			t.At = append(t.At, netip.AddrPortFrom(a, port))
		}
	}
	return t
}

// tcpPort is the first port of TCP that a Pod says it has.
func tcpPort(p *unstructured.Unstructured) uint16 {
	containers, _, _ := unstructured.NestedSlice(p.Object, "spec", "containers")
	for _, item := range containers {
		c, _ := item.(map[string]any)
		ports, _, _ := unstructured.NestedSlice(c, "ports")
		for _, item := range ports {
			port, _ := item.(map[string]any)
			if number, _ := port["containerPort"].(int64); port["protocol"] == "TCP" && number > 0 && number < 1<<16 {
				return uint16(number)
			}
		}
	}
	return 0
}
