package kube

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
)

// TestLabel marks the objects of one of Kubewright's tests, and holds the name of that test. NetworkPolicies with this
// label never count as the user's.
const TestLabel = "kubewright.dev/test"

// The directions in which a NetworkPolicy isolates Pods.
const Ingress, Egress = "Ingress", "Egress"

// NetworkPolicy holds the fields of a NetworkPolicy that explain why a connection may fail.
type NetworkPolicy struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		PodSelector metav1.LabelSelector `json:"podSelector"`
		PolicyTypes []string             `json:"policyTypes"`
		Ingress     []ingressRule        `json:"ingress"`
	} `json:"spec"`
}

type ingressRule struct {
	From  []policyPeer `json:"from"`
	Ports []policyPort `json:"ports"`
}

type policyPeer struct {
	NamespaceSelector *metav1.LabelSelector `json:"namespaceSelector"`
	PodSelector       metav1.LabelSelector  `json:"podSelector"`
}

type policyPort struct {
	Protocol corev1.Protocol     `json:"protocol"`
	Port     *intstr.IntOrString `json:"port"`
	EndPort  int32               `json:"endPort"`
}

// EachNetworkPolicy calls do for each of the user's NetworkPolicies in a namespace, or in all if namespace is empty.
func (c *Client) EachNetworkPolicy(ctx context.Context, namespace string, do func(*NetworkPolicy)) error {
	ref := Ref{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy", Namespace: namespace}
	return c.Visit(ctx, ref, Query{Labels: "!" + TestLabel, Read: Cached}, do)
}

// PoliciesOf returns the user's NetworkPolicies that isolate a Pod in a direction.
func (c *Client) PoliciesOf(ctx context.Context, pod *corev1.Pod, direction string) ([]*NetworkPolicy, error) {
	var policies []*NetworkPolicy
	err := c.EachNetworkPolicy(ctx, pod.Namespace, func(p *NetworkPolicy) {
		if p.Isolates(pod, direction) {
			policies = append(policies, p)
		}
	})
	return policies, err
}

// ExplainIsolation appends to why the NetworkPolicies that isolate a Pod in a direction. It returns why unchanged if
// there are none, or if they cannot be read within explainTime.
func (c *Client) ExplainIsolation(ctx context.Context, why string, pod *corev1.Pod, direction string) string {
	ctx, cancel := context.WithTimeout(ctx, explainTime)
	defer cancel()
	policies, err := c.PoliciesOf(ctx, pod, direction)
	if err != nil || len(policies) == 0 {
		return why
	}

	traffic := "incoming"
	if direction == Egress {
		traffic = "outgoing"
	}
	return why + "; the " + traffic + " traffic of Pod " + pod.Name + " is restricted by " +
		DescribePolicies(PolicyNames(policies))
}

// PolicyNames returns the sorted names of policies: "shop/deny-all".
func PolicyNames(policies []*NetworkPolicy) []string {
	names := lists.Map(policies, func(p *NetworkPolicy) string { return NameOf(p) })
	slices.Sort(names)
	return names
}

// DescribePolicies returns the first names for a message: "NetworkPolicy shop/deny-all".
func DescribePolicies(names []string) string {
	const maxNames = 3
	return words.Plural(len(names), "NetworkPolicy ", "NetworkPolicies ") + words.Join(names, maxNames)
}

// Isolates reports whether the policy selects a Pod for a direction. No policy applies to the host network.
func (p *NetworkPolicy) Isolates(pod *corev1.Pod, direction string) bool {
	if pod.Spec.HostNetwork || pod.Namespace != p.Namespace || !slices.Contains(p.Spec.PolicyTypes, direction) {
		return false
	}
	selector, err := metav1.LabelSelectorAsSelector(&p.Spec.PodSelector)
	return err == nil && selector.Matches(labels.Set(pod.Labels))
}

// Access states which Pods may connect to a port. The values are in order of increasing restriction.
type Access int

const (
	// OpenToAll means that every Pod may connect.
	OpenToAll Access = iota
	// OpenToSome means that a rule admits only certain Pods or addresses.
	OpenToSome
	// Closed means that only the Pod's own node may connect.
	Closed
)

// AccessTo returns who may connect to a Pod's port, given the policies that isolate that Pod for ingress. Policies add
// up, so the most permissive rule decides.
func AccessTo(port corev1.ContainerPort, policies ...*NetworkPolicy) Access {
	if len(policies) == 0 {
		return OpenToAll
	}
	access := Closed
	for _, p := range policies {
		for _, rule := range p.Spec.Ingress {
			access = min(access, rule.accessTo(port))
		}
	}
	return access
}

func (r ingressRule) accessTo(port corev1.ContainerPort) Access {
	switch {
	case len(r.Ports) > 0 && !slices.ContainsFunc(r.Ports, func(p policyPort) bool { return p.covers(port) }):
		return Closed
	case len(r.From) == 0, slices.ContainsFunc(r.From, policyPeer.selectsAllPods):
		return OpenToAll
	}
	return OpenToSome
}

func (p policyPort) covers(port corev1.ContainerPort) bool {
	switch {
	case cmp.Or(p.Protocol, corev1.ProtocolTCP) != port.Protocol:
		return false
	case p.Port == nil:
		return true
	case p.Port.Type == intstr.String:
		return p.Port.StrVal == port.Name
	}
	return p.Port.IntVal <= port.ContainerPort && port.ContainerPort <= max(p.Port.IntVal, p.EndPort)
}

func (p policyPeer) selectsAllPods() bool {
	isEmpty := func(s metav1.LabelSelector) bool { return len(s.MatchLabels)+len(s.MatchExpressions) == 0 }
	return p.NamespaceSelector != nil && isEmpty(*p.NamespaceSelector) && isEmpty(p.PodSelector)
}
