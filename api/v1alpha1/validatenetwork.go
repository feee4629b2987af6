package v1alpha1

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// maxMaskDifference is the maximum difference between the node CIDR mask and the Pod CIDR's prefix length. It matches
// PodSubnetNodeMaskMaxDiff in kubeadm v1.37 and, for IPv6, clusterSubnetMaxDiff in the controller manager
// (pkg/controller/nodeipam/ipam/cidrset), which keeps one bit for each node CIDR.
const maxMaskDifference = 16

// maxServiceBits is the maximum number of host bits in a Service CIDR (MaximumBitsForServiceSubnet in kubeadm v1.37).
const maxServiceBits = 20

// minServiceBits ensures that a Service CIDR includes the cluster DNS address, which is its tenth address.
const minServiceBits = 4

// reservedPerNode is the number of addresses in a node's Pod CIDR that the host-local CNI plugin does not give to Pods:
// the network address, the bridge address and the last address.
const reservedPerNode = 3

// specialRanges are special-purpose ranges, such as loopback and multicast, that cannot be used for Pods or Services.
var specialRanges = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("169.254.0.0/16"),
	netip.MustParsePrefix("224.0.0.0/3"),
	netip.MustParsePrefix("::/96"), netip.MustParsePrefix("::ffff:0:0/96"), netip.MustParsePrefix("fe80::/10"),
	netip.MustParsePrefix("ff00::/8"),
}

// checkNetwork validates the network section. c must have its defaults filled in.
func (v *validation) checkNetwork(c *Cluster) {
	n := c.Network
	pods, podsOK := v.checkRanges("network.podRanges", n.PodRanges)
	services, servicesOK := v.checkRanges("network.serviceRanges", n.ServiceRanges)
	if podsOK && servicesOK && !slices.Equal(familiesOf(pods), familiesOf(services)) {
		v.reject("network.serviceRanges", "the same IP families in the same order", "the IP families are %s, but those of network.podRanges are %s",
			families(services), families(pods))
	}

	v.checkServiceRanges(services, pods)
	for i, p := range pods {
		if p.IsValid() {
			v.checkCapacity(c, fmt.Sprintf("network.podRanges[%d]", i), p)
		}
	}

	v.checkHostAddresses(append(slices.Clone(pods), services...))
	// v.observed is true when "kubewright import" examines a running cluster, whose hosts may lack an IP family.
	if podsOK && !v.observed {
		v.checkHostFamilies(c, pods)
	}
	v.matches("network.dnsDomain", n.DNSDomain, dnsName, "a DNS name, such as cluster.local")
	if len(n.DNSDomain) > 128 {
		v.reject("network.dnsDomain", "at most 128", "it has %d characters", len(n.DNSDomain))
	}

	hasIPv6Pods := slices.ContainsFunc(pods, func(p netip.Prefix) bool { return p.IsValid() && p.Addr().Is6() })
	v.checkPlugin(n, hasIPv6Pods)
	v.checkCalico(c, pods)
}

// checkServiceRanges checks that the Service CIDRs overlap no Pod CIDR, and are neither too large nor too small.
func (v *validation) checkServiceRanges(services, pods []netip.Prefix) {
	for i, p := range pods {
		for j, s := range services {
			if p.IsValid() && s.IsValid() && p.Overlaps(s) {
				v.rejectIfNew(fmt.Sprintf("network.serviceRanges[%d]", j), "CIDRs that do not overlap",
					"%s overlaps with network.podRanges[%d] (%s)", s, i, p)
			}
		}
	}

	for i, s := range services {
		at := fmt.Sprintf("network.serviceRanges[%d]", i)
		switch hostBits := s.Addr().BitLen() - s.Bits(); {
		case !s.IsValid(): // checkRanges has rejected it
		case hostBits > maxServiceBits:
			v.rejectIfNew(at, fmt.Sprintf("a /%d or smaller", s.Addr().BitLen()-maxServiceBits),
				"%s has more than 2^%d addresses", s, maxServiceBits)
		case hostBits < minServiceBits:
			v.reject(at, fmt.Sprintf("a /%d or larger", s.Addr().BitLen()-minServiceBits),
				"%s is too small for the API's Service IP and the cluster DNS IP (the tenth address)", s)
		}
	}
}

// checkPlugin validates the choice of the network plugin, and rejects options that do not apply to it.
func (v *validation) checkPlugin(n Network, hasIPv6Pods bool) {
	// "kubewright init --network" accepts these names, but installs them as charts.
	if n.Plugin == "cilium" || n.Plugin == "calico-operator" {
		v.reject("network.plugin",
			fmt.Sprintf(`none, and the entry of charts that "kubewright init --network %s" writes`, n.Plugin),
			"%s is not built in", n.Plugin)
	} else {
		oneOf(v, "network.plugin", n.Plugin, Flannel, Calico, Routed, NoPlugin)
	}
	if (n.Plugin == NoPlugin || n.Plugin == Routed || n.Plugin == Calico) && v.isSet("network.flannel") {
		v.reject("network.flannel", "network.plugin flannel, or remove this section", "network.plugin is %s", n.Plugin)
	}

	v.checkRouted(n)
	oneOf(v, "network.flannel.backend", n.Flannel.Backend, VXLAN, WireGuard, HostGW)
	if n.Flannel.Backend == HostGW {
		for _, field := range []string{"network.flannel.port", "network.flannel.directRouting"} {
			if v.isSet(field) {
				v.reject(field, "network.flannel.backend "+VXLAN, "%s does not use VXLAN", HostGW)
			}
		}
	}

	if n.Flannel.Backend == WireGuard && n.Flannel.DirectRouting {
		v.reject("network.flannel.directRouting", "false, or network.flannel.backend "+VXLAN,
			"direct routes would bypass the encryption of %s", WireGuard)
	}
	// A node's reply to a Pod on another node would enter the tunnel with the node's address, which peers refuse.
	if n.Flannel.Backend == WireGuard && !*n.Masquerade {
		v.reject("network.masquerade", "true, or another network.flannel.backend",
			"with %s, Pods reach other nodes and the API only through masquerading", WireGuard)
	}

	if hasIPv6Pods && n.MTU >= 576 && n.MTU < 1280 { // checkNumbers rejects an MTU below 576
		v.reject("network.mtu", "1280 to 65535", "%d is less than IPv6 needs (RFC 8200)", n.MTU)
	}
}

// checkRouted validates the options of the routed plugin.
func (v *validation) checkRouted(n Network) {
	const field = "network.routed"
	switch {
	case n.Plugin != Routed && len(n.Routed.Unmasqueraded) > 0:
		if !v.hasProblem("network.plugin") {
			v.reject(field, "network.plugin routed, or remove this section", "network.plugin is %s", n.Plugin)
		}
		return
	case len(n.Routed.Unmasqueraded) > 0 && !*n.Masquerade:
		v.reject(field+".unmasqueraded", "network.masquerade: true, or remove this field",
			"network.masquerade is false, so no traffic is masqueraded")
	}

	for i, r := range n.Routed.Unmasqueraded {
		at := fmt.Sprintf("%s.unmasqueraded[%d]", field, i)
		const want = "a CIDR such as 10.0.0.0/8 or fd00::/8"
		p, err := netip.ParsePrefix(r)
		mayHaveSameFamily := func(podCIDR string) bool {
			pods, err := netip.ParsePrefix(podCIDR)
			return err != nil || pods.Addr().Is4() == p.Addr().Is4() // an invalid Pod CIDR may be of either family
		}
		switch {
		case r == "":
			v.wrongOrMissing(at, r, want)
		case err != nil:
			v.reject(at, want, "%q is not a CIDR", r)
		case p != p.Masked():
			v.rejectHostBits(at, p)
		case !slices.ContainsFunc(n.PodRanges, mayHaveSameFamily):
			v.reject(at, "a CIDR with the same IP family as a Pod CIDR", "%s is %s, but network.podRanges has no CIDR of that family", r,
				family(p.Addr()))
		}
	}
}

// checkRanges parses a list of Pod or Service CIDRs, which may have one for each IP family, and reports whether all are
// valid. For an invalid entry, it records a problem and returns the zero Prefix.
func (v *validation) checkRanges(field string, list []string) ([]netip.Prefix, bool) {
	ranges := make([]netip.Prefix, len(list))
	allValid := true
	for i, r := range list {
		at := fmt.Sprintf("%s[%d]", field, i)
		const want = "a CIDR such as 10.244.0.0/16 or fd00:10:244::/56"
		p, err := netip.ParsePrefix(r)
		sameFamily := func(other netip.Prefix) bool { return other.IsValid() && other.Addr().Is4() == p.Addr().Is4() }
		switch {
		case r == "":
			v.wrongOrMissing(at, r, want)
		case err != nil:
			v.reject(at, want, "%q is not a CIDR", r)
		case p != p.Masked():
			v.rejectHostBits(at, p)
		case slices.ContainsFunc(specialRanges, p.Overlaps):
			v.reject(at, want, "%s includes special-purpose addresses, such as loopback or multicast", r)
		case slices.ContainsFunc(ranges[:i], sameFamily):
			v.reject(at, "one CIDR per IP family", "%s is a second %s CIDR", r, family(p.Addr()))
		default:
			ranges[i] = p
		}
		allValid = allValid && ranges[i].IsValid()
	}
	return ranges, allValid
}

// checkCapacity checks that a Pod CIDR has a subnet for each node, and that each subnet has an address for each Pod.
func (v *validation) checkCapacity(c *Cluster, field string, podCIDR netip.Prefix) {
	mask, maskField := c.Network.nodeMask(podCIDR)
	if v.hasProblem(maskField) {
		return
	}
	at := field // problems are reported on the mask if the file sets it, and otherwise on the CIDR
	if v.isSet(maskField) {
		at = maskField
	}

	subnetBits := mask - podCIDR.Bits() // the Pod CIDR has 2^subnetBits subnets for nodes
	switch nodes := c.nodes(); {
	case subnetBits < 0:
		v.reject(at, fmt.Sprintf("a longer %s, or a larger Pod CIDR", maskField), "the node CIDR size /%d is larger than %s", mask,
			podCIDR)
		return
	case subnetBits > maxMaskDifference:
		v.reject(at, fmt.Sprintf("a %s of at most %d, or a Pod CIDR of /%d or longer", maskField,
			podCIDR.Bits()+maxMaskDifference, mask-maxMaskDifference),
			"the node CIDR mask /%d is more than %d bits longer than the prefix of %s", mask, maxMaskDifference,
			podCIDR)
	case nodes > 1<<subnetBits:
		neededPrefix := mask // becomes the longest prefix that has a subnet for each node
		for nodes > 1<<(mask-neededPrefix) {
			neededPrefix--
		}
		v.rejectIfNew(field, fmt.Sprintf("a /%d or larger, or a longer %s", neededPrefix, maskField),
			"%s fits %d nodes with a /%d each, and there are %d", podCIDR, 1<<subnetBits, mask, nodes)
	}

	v.checkMaxPods(c, at, podCIDR)
}

// nodeMask returns the prefix length of each node's part of a Pod CIDR, and the field that sets it.
func (n Network) nodeMask(p netip.Prefix) (mask int, field string) {
	if p.Addr().Is6() {
		return n.NodeMaskIPv6, "network.nodeMaskIPv6"
	}
	return n.NodeMask, "network.nodeMask"
}

// checkMaxPods checks that a node's part of a Pod CIDR has an address for each Pod. A problem is reported on
// kubelet.maxPods if the file sets it, and otherwise on the field at.
func (v *validation) checkMaxPods(c *Cluster, at string, podCIDR netip.Prefix) {
	mask, maskField := c.Network.nodeMask(podCIDR)
	bits := podCIDR.Addr().BitLen()
	if mask < 0 || mask > bits { // checkNumbers reports it
		return
	}

	// The exponent is capped to avoid an overflow with IPv6.
	hostBits := min(bits-mask, maxMaskDifference)
	podAddresses := 1<<hostBits - reservedPerNode
	// Calico assigns addresses from its own blocks, and a user-installed plugin may do so too.
	usesNodeCIDRs := c.Network.Plugin != NoPlugin && c.Network.Plugin != Calico
	// checkNumbers rejects a value above maxPodsLimit.
	if usesNodeCIDRs && c.Kubelet.MaxPods > podAddresses && c.Kubelet.MaxPods <= maxPodsLimit {
		if v.isSet("kubelet.maxPods") {
			at = "kubelet.maxPods"
		}
		v.reject(at, fmt.Sprintf("a kubelet.maxPods of at most %d, or a shorter %s", podAddresses, maskField),
			"a node's /%d has addresses for %d Pods, but kubelet.maxPods is %d", mask, podAddresses, c.Kubelet.MaxPods)
	}
}

// checkHostAddresses checks that no host address is inside a Pod or Service CIDR.
func (v *validation) checkHostAddresses(ranges []netip.Prefix) {
	reported := map[string]bool{} // report a range of hosts only once
	for i, h := range v.hosts {
		check := func(field, address string) {
			a, err := netip.ParseAddr(address)
			if err != nil || reported[field] {
				return
			}

			for _, r := range ranges {
				if r.IsValid() && r.Contains(a) {
					reported[field] = true
					v.rejectIfNew(field,
						"an address outside network.podRanges and network.serviceRanges, or different CIDRs",
						"address %s of host %s is within %s", a, h.Name, r)
					return
				}
			}
		}

		check(v.fields[i]+".address", h.Address)
		for n, a := range h.InternalAddresses {
			check(fmt.Sprintf("%s.internalAddresses[%d]", v.fields[i], n), a)
		}
	}
}

// checkHostFamilies checks that each node has an address in every IP family of the Pod CIDRs, with the same primary
// family. Pod traffic uses these addresses, and the API server is reached over the primary family.
func (v *validation) checkHostFamilies(c *Cluster, pods []netip.Prefix) {
	checkedEntries := map[string]bool{}
	for i, h := range v.hosts {
		field := v.fields[i]
		needsPodFamilies := c.isNode(h) || slices.Contains(h.Roles, ControlPlane)
		alreadyRejected := v.hasProblem(field+".address") || v.hasProblem(field+".internalAddresses")
		if checkedEntries[field] || !needsPodFamilies || alreadyRejected {
			continue
		}
		checkedEntries[field] = true // check only the first host of a range

		internal := h.InternalAddresses
		if len(internal) == 0 {
			internal = []string{h.Address}
		}
		var isIPv4 []bool // for each internal address
		for _, text := range internal {
			if a, err := netip.ParseAddr(text); err == nil {
				isIPv4 = append(isIPv4, a.Is4())
			}
		}
		if len(isIPv4) == 0 {
			continue // the addresses are detected on the host
		}

		at := field + ".internalAddresses"
		hostLacksFamily := func(p netip.Prefix) bool { return !slices.Contains(isIPv4, p.Addr().Is4()) }
		missing := slices.IndexFunc(pods, hostLacksFamily)
		switch {
		case missing >= 0:
			v.reject(at, "an address for each IP family in network.podRanges",
				"%s has no %s address, which its Pods need", h.Name, family(pods[missing].Addr()))
		case isIPv4[0] != pods[0].Addr().Is4():
			v.reject(at, "the same order of IP families as in network.podRanges", "the first address of %s is not %s",
				h.Name, family(pods[0].Addr()))
		}
	}
}

// hasProblem reports whether a problem has been recorded for a field or for any field nested in it.
func (v *validation) hasProblem(field string) bool {
	return v.faulty[field]
}

// family returns "IPv4" or "IPv6".
func family(a netip.Addr) string {
	if a.Is4() {
		return "IPv4"
	}
	return "IPv6"
}

func familiesOf(ranges []netip.Prefix) []string {
	var list []string
	for _, r := range ranges {
		list = append(list, family(r.Addr()))
	}
	return list
}

func families(ranges []netip.Prefix) string { return strings.Join(familiesOf(ranges), ", ") }
