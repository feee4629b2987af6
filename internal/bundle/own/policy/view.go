package policy

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
)

// testLabel marks the policies of Kubewright's own tests. They are enforced, but do not make nodes block new Pods, so
// that a test changes nothing for other Pods in a cluster without policies.
const testLabel = "kubewright.dev/test"

// observed holds the inputs of a view, except for the Pods of other nodes.
type observed struct {
	node        string
	dnsCache    netip.Addr
	policies    []*networkingv1.NetworkPolicy
	namespaces  []*corev1.Namespace
	localPods   []*corev1.Pod
	attachments []attachment // newest first
}

// view holds everything that a node's rules depend on, and nothing else. Its lists are sorted, so two equal views need
// the same rules.
type view struct {
	// policies holds the policies that select a local Pod, normalized.
	policies []*networkingv1.NetworkPolicy
	// protected holds the local Pods that a policy selects, and peers the other Pods that these policies name.
	protected, peers []*corev1.Pod
	// namespaces holds the namespaces in which the policies select peers.
	namespaces []*corev1.Namespace
	// holds is true if the addresses on the bridge are blocked, except for those in known.
	holds bool
	known []netip.Addr
}

// needsRules reports whether the node filters any traffic.
func (v view) needsRules() bool { return v.holds || len(v.policies) > 0 }

// partialView is a view that still lacks the Pods of other nodes.
type partialView struct {
	view
	node string
	// unprotected holds the local Pods that no policy selects.
	unprotected []*corev1.Pod
	// peerSelectors holds the policies' selectors for peers, by namespace.
	peerSelectors map[string][]labels.Selector
}

// localView returns the part of the view that needs no Pods of other nodes.
func localView(o observed) partialView {
	p := partialView{node: o.node, peerSelectors: map[string][]labels.Selector{}}
	p.holds = slices.ContainsFunc(o.policies, isUsersPolicy)
	pods, strangers := resolveAddresses(o.localPods, o.attachments)

	// A Pod without an address counts, so that its peers are being watched by the time that it starts.
	isProtected := map[*corev1.Pod]bool{}
	hasPolicies := map[string]bool{}
	for _, policy := range o.policies {
		hasPolicies[policy.Namespace] = hasPolicies[policy.Namespace] || isUsersPolicy(policy)
		selected := selectedPods(policy, pods)
		for _, pod := range selected {
			isProtected[pod] = true
		}
		if len(selected) > 0 {
			p.policies = append(p.policies, normalize(policy, o.dnsCache, o.namespaces)...)
		}
	}
	sortByName(p.policies)

	for _, pod := range pods {
		p.known = append(p.known, addressesOf(pod)...)
		if isProtected[pod] {
			p.protected = append(p.protected, pod)
		} else {
			p.unprotected = append(p.unprotected, pod)
		}
	}
	for _, a := range strangers {
		if !hasPolicies[a.pod.Namespace] { // otherwise its labels decide, and these are not known yet
			p.known = append(p.known, a.addresses...)
		}
	}
	slices.SortFunc(p.known, netip.Addr.Compare)
	if !p.holds {
		p.known = nil
	}

	p.findPeerNamespaces(o.namespaces)
	return p
}

// findPeerNamespaces sets the namespaces and the selectors in which the view's policies look for peers.
func (p *partialView) findPeerNamespaces(namespaces []*corev1.Namespace) {
	for _, policy := range p.policies {
		for _, peer := range peersOf(policy) {
			pods := podSelectorOf(peer)
			for _, namespace := range namespacesOf(peer, policy, namespaces) {
				if p.peerSelectors[namespace.Name] == nil {
					p.namespaces = append(p.namespaces, namespace)
				}
				p.peerSelectors[namespace.Name] = append(p.peerSelectors[namespace.Name], pods)
			}
		}
	}
	sortByName(p.namespaces)
}

// peerNamespaces returns the namespaces whose Pods the view needs.
func (p partialView) peerNamespaces() []string { return slices.Sorted(maps.Keys(p.peerSelectors)) }

// withPeers completes the view. candidates must include the Pods of peerNamespaces.
func (p partialView) withPeers(candidates []*corev1.Pod) view {
	v := p.view
	add := func(pod *corev1.Pod) {
		selects := func(s labels.Selector) bool { return s.Matches(labels.Set(pod.Labels)) }
		if pod.Status.PodIP != "" && slices.ContainsFunc(p.peerSelectors[pod.Namespace], selects) {
			v.peers = append(v.peers, pod)
		}
	}

	for _, pod := range p.unprotected {
		add(pod)
	}
	for _, pod := range candidates {
		if pod.Spec.NodeName != p.node && usesPodNetwork(pod) {
			add(pod)
		}
	}
	sortByName(v.peers)
	return v
}

// resolveAddresses returns the local Pods with their current addresses, and the attachments that belong to no such
// Pod. A Pod with several sandboxes appears once for each. Every address has one owner, although both the attachments
// and the Pods' status can be outdated after a reboot.
func resolveAddresses(localPods []*corev1.Pod, attachments []attachment) (pods []*corev1.Pod, strangers []attachment) {
	taken := map[netip.Addr]bool{}
	claim := func(addresses []netip.Addr) (free []netip.Addr) {
		for _, address := range addresses {
			if !taken[address] {
				taken[address] = true
				free = append(free, address)
			}
		}
		return free
	}

	byName := map[types.NamespacedName]*corev1.Pod{}
	for _, pod := range localPods {
		if usesPodNetwork(pod) {
			byName[nameOf(pod)] = pod
		}
	}

	sandboxes := map[types.NamespacedName]int{}
	for _, a := range attachments {
		if pod := byName[a.pod]; pod != nil {
			attached := withAddresses(pod, claim(a.addresses))
			if earlier := sandboxes[a.pod]; earlier > 0 {
				attached.Name = fmt.Sprintf("%s (%d)", pod.Name, earlier) // kube-router names a chain after each Pod
			}
			sandboxes[a.pod]++
			pods = append(pods, attached)
		}
	}
	for _, pod := range sortByName(slices.Collect(maps.Values(byName))) {
		if sandboxes[nameOf(pod)] == 0 {
			pods = append(pods, withAddresses(pod, claim(addressesOf(pod))))
		}
	}
	for _, a := range attachments {
		if byName[a.pod] == nil {
			a.addresses = claim(a.addresses)
			strangers = append(strangers, a)
		}
	}
	return sortByName(pods), strangers
}

// withAddresses returns a copy of a Pod that has these addresses.
func withAddresses(pod *corev1.Pod, addresses []netip.Addr) *corev1.Pod {
	changed := *pod
	changed.Status = corev1.PodStatus{}
	for _, address := range addresses {
		changed.Status.PodIP = cmp.Or(changed.Status.PodIP, address.String())
		changed.Status.PodIPs = append(changed.Status.PodIPs, corev1.PodIP{IP: address.String()})
	}
	return &changed
}

func addressesOf(pod *corev1.Pod) (addresses []netip.Addr) {
	for _, ip := range pod.Status.PodIPs {
		if address, err := netip.ParseAddr(ip.IP); err == nil {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// selectedPods returns the Pods to which a policy applies.
func selectedPods(policy *networkingv1.NetworkPolicy, pods []*corev1.Pod) (selected []*corev1.Pod) {
	selector := selectorOf(&policy.Spec.PodSelector)
	for _, pod := range pods {
		if pod.Namespace == policy.Namespace && selector.Matches(labels.Set(pod.Labels)) {
			selected = append(selected, pod)
		}
	}
	return selected
}

// peersOf returns the peers of all rules of a policy.
func peersOf(policy *networkingv1.NetworkPolicy) (peers []networkingv1.NetworkPolicyPeer) {
	for _, rule := range policy.Spec.Ingress {
		peers = append(peers, rule.From...)
	}
	for _, rule := range policy.Spec.Egress {
		peers = append(peers, rule.To...)
	}
	return peers
}

// namespacesOf returns the namespaces in which a peer of a policy selects Pods.
func namespacesOf(peer networkingv1.NetworkPolicyPeer, policy *networkingv1.NetworkPolicy,
	all []*corev1.Namespace) (selected []*corev1.Namespace) {
	if peer.IPBlock != nil {
		return nil
	}

	selector := selectorOf(peer.NamespaceSelector) // nil selects nothing
	for _, namespace := range all {
		isDefault := peer.NamespaceSelector == nil && namespace.Name == policy.Namespace
		if isDefault || selector.Matches(labels.Set(namespace.Labels)) {
			selected = append(selected, namespace)
		}
	}
	return selected
}

// podSelectorOf returns the selector for a peer's Pods within its namespaces.
func podSelectorOf(peer networkingv1.NetworkPolicyPeer) labels.Selector {
	if peer.PodSelector == nil {
		return labels.Everything()
	}
	return selectorOf(peer.PodSelector)
}

// selectorOf converts a selector. An invalid one, which only old API servers accepted, selects nothing.
func selectorOf(s *metav1.LabelSelector) labels.Selector {
	selector, err := metav1.LabelSelectorAsSelector(s)
	if err != nil {
		return labels.Nothing()
	}
	return selector
}

func isUsersPolicy(policy *networkingv1.NetworkPolicy) bool {
	_, isTest := policy.Labels[testLabel]
	return !isTest
}

// usesPodNetwork reports whether a Pod has, or will get, addresses of its own.
func usesPodNetwork(pod *corev1.Pod) bool { return !pod.Spec.HostNetwork && !hasFinished(pod) }

func hasFinished(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

func nameOf(o metav1.Object) types.NamespacedName {
	return types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
}

// sortByName sorts objects in place, and returns them.
func sortByName[T metav1.Object](objects []T) []T {
	slices.SortFunc(objects, func(a, b T) int {
		return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
	})
	return objects
}
