package policy

import (
	"net/netip"
	"slices"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	netutils "k8s.io/utils/net"
)

const dnsPort = 53

// normalize returns policies with the same meaning as the given one, in the forms that kube-router v2.12 translates
// correctly.
//
// Each result has one direction. With both, kube-router lets an ingress rule allow egress to a Pod that the policy
// also selects, and the reverse.
func normalize(policy *networkingv1.NetworkPolicy, dnsCache netip.Addr,
	namespaces []*corev1.Namespace) (result []*networkingv1.NetworkPolicy) {
	add := func(direction networkingv1.PolicyType, spec networkingv1.NetworkPolicySpec) {
		if slices.Contains(policy.Spec.PolicyTypes, direction) {
			spec.PodSelector = policy.Spec.PodSelector
			spec.PolicyTypes = []networkingv1.PolicyType{direction}
			result = append(result, &networkingv1.NetworkPolicy{Namespace: policy.Namespace,
				Name: policy.Name + " " + string(direction), Spec: spec})
		}
	}

	var ingress, egress networkingv1.NetworkPolicySpec
	for _, rule := range policy.Spec.Ingress {
		if from, matchesAny := normalizePeers(rule.From); matchesAny {
			ingress.Ingress = append(ingress.Ingress,
				networkingv1.NetworkPolicyIngressRule{From: from, Ports: normalizePorts(rule.Ports)})
		}
	}

	allowEgress := func(to []networkingv1.NetworkPolicyPeer, ports []networkingv1.NetworkPolicyPort) {
		egress.Egress = append(egress.Egress,
			networkingv1.NetworkPolicyEgressRule{To: to, Ports: normalizePorts(ports)})
	}
	for _, rule := range policy.Spec.Egress {
		if to, matchesAny := normalizePeers(rule.To); matchesAny {
			allowEgress(to, rule.Ports)
		}

		// Any Pod may have a port of this name. Naming all Pods as peers puts them into the view.
		if named := namedPortsAmong(rule.Ports); len(rule.To) == 0 && len(named) > 0 {
			allPods := []networkingv1.NetworkPolicyPeer{{NamespaceSelector: &metav1.LabelSelector{}}}
			allowEgress(allPods, named)
		}

		// The cache answers in place of the DNS Pods, so a rule that allows these must allow it too.
		ports := dnsPortsAmong(rule.Ports)
		if dnsCache.IsValid() && len(ports) > 0 && includesDNSPods(rule.To, policy, namespaces) {
			cache := blockPeer(netip.PrefixFrom(dnsCache, dnsCache.BitLen()))
			allowEgress([]networkingv1.NetworkPolicyPeer{cache}, ports)
		}
	}

	add(networkingv1.PolicyTypeIngress, ingress)
	add(networkingv1.PolicyTypeEgress, egress)
	return result
}

// normalizePeers replaces the ipBlocks of a rule by disjoint ones without exceptions. nftables rejects blocks that
// overlap, and kube-router applies each block's exceptions to all blocks. It also drops peers with invalid selectors,
// on which kube-router panics. matchesAny is false if no peer remains, because an empty list would allow everything.
func normalizePeers(peers []networkingv1.NetworkPolicyPeer) (result []networkingv1.NetworkPolicyPeer, matchesAny bool) {
	var union netipx.IPSetBuilder
	for _, peer := range peers {
		if peer.IPBlock != nil {
			union.AddSet(addressesIn(peer.IPBlock))
		} else if isValid(peer.PodSelector) && isValid(peer.NamespaceSelector) {
			result = append(result, peer)
		}
	}

	all, _ := union.IPSet() // only valid sets were added
	for _, prefix := range all.Prefixes() {
		if prefix.Bits() == 0 && prefix.Addr().Is6() { // kube-router would take this for 2000::/3 and fd00::/8
			result = append(result,
				blockPeer(netip.MustParsePrefix("::/1")), blockPeer(netip.MustParsePrefix("8000::/1")))
		} else {
			result = append(result, blockPeer(prefix))
		}
	}
	return result, len(result) > 0 || len(peers) == 0
}

// addressesIn returns the addresses of a block, without its exceptions. It returns none if it cannot parse the block.
func addressesIn(block *networkingv1.IPBlock) *netipx.IPSet {
	var builder netipx.IPSetBuilder
	builder.AddPrefix(parseCIDR(block.CIDR))
	for _, except := range block.Except {
		builder.RemovePrefix(parseCIDR(except))
	}

	set, err := builder.IPSet()
	if err != nil {
		return &netipx.IPSet{}
	}
	return set
}

// parseCIDR accepts the same texts as the API server, which include leading zeros. Otherwise its result is invalid.
func parseCIDR(text string) netip.Prefix {
	_, network, err := netutils.ParseCIDRSloppy(text)
	if err != nil {
		return netip.Prefix{}
	}
	prefix, _ := netipx.FromStdIPNet(network)
	return prefix
}

func blockPeer(prefix netip.Prefix) networkingv1.NetworkPolicyPeer {
	return networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: prefix.String()}}
}

func isValid(s *metav1.LabelSelector) bool {
	_, err := metav1.LabelSelectorAsSelector(s)
	return err == nil
}

// normalizePorts replaces a range of one port, which nft rejects, by that port. To a list with only named ports, it
// adds port 0, on which nothing can listen. If no Pod has a port of these names, kube-router would otherwise allow all.
func normalizePorts(ports []networkingv1.NetworkPolicyPort) (result []networkingv1.NetworkPolicyPort) {
	for _, p := range ports {
		if p.Port != nil && p.EndPort != nil && *p.EndPort == p.Port.IntVal {
			p.EndPort = nil
		}
		result = append(result, p)
	}

	if len(ports) > 0 && len(namedPortsAmong(ports)) == len(ports) {
		unused := networkingv1.NetworkPolicyPort{Protocol: new(corev1.ProtocolTCP), Port: new(intstr.FromInt32(0))}
		result = append(result, unused)
	}
	return result
}

func namedPortsAmong(ports []networkingv1.NetworkPolicyPort) []networkingv1.NetworkPolicyPort {
	return slices.DeleteFunc(slices.Clone(ports), func(p networkingv1.NetworkPolicyPort) bool {
		return p.Port == nil || p.Port.Type != intstr.String
	})
}

// includesDNSPods reports whether the peers of an egress rule include the Pods of the cluster's DNS.
func includesDNSPods(peers []networkingv1.NetworkPolicyPeer, policy *networkingv1.NetworkPolicy,
	namespaces []*corev1.Namespace) bool {
	isSystem := func(n *corev1.Namespace) bool { return n.Name == metav1.NamespaceSystem }
	return len(peers) == 0 || slices.ContainsFunc(peers, func(peer networkingv1.NetworkPolicyPeer) bool {
		return slices.ContainsFunc(namespacesOf(peer, policy, namespaces), isSystem) &&
			podSelectorOf(peer).Matches(labels.Set{"k8s-app": "kube-dns"})
	})
}

// dnsPortsAmong returns the DNS ports that a rule's ports allow. The cache's address belongs to the host, so its other
// ports must stay closed.
func dnsPortsAmong(ports []networkingv1.NetworkPolicyPort) (allowed []networkingv1.NetworkPolicyPort) {
	for _, dns := range []corev1.ContainerPort{
		{Name: "dns", Protocol: corev1.ProtocolUDP}, {Name: "dns-tcp", Protocol: corev1.ProtocolTCP},
	} {
		includesDNS := func(p networkingv1.NetworkPolicyPort) bool {
			switch {
			case p.Protocol == nil || *p.Protocol != dns.Protocol: // the API server sets the default protocol
				return false
			case p.Port == nil:
				return true
			case p.Port.Type == intstr.String:
				return p.Port.StrVal == dns.Name
			case p.EndPort != nil:
				return p.Port.IntVal <= dnsPort && dnsPort <= *p.EndPort
			}
			return p.Port.IntVal == dnsPort
		}
		if len(ports) == 0 || slices.ContainsFunc(ports, includesDNS) {
			allowed = append(allowed,
				networkingv1.NetworkPolicyPort{Protocol: &dns.Protocol, Port: new(intstr.FromInt32(dnsPort))})
		}
	}
	return allowed
}
