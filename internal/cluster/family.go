package cluster

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// PodsUseIPv4 reports whether the cluster has an IPv4 Pod CIDR.
func (c *Cluster) PodsUseIPv4() bool {
	return slices.ContainsFunc(c.Network.PodRanges, func(r string) bool { return !isIPv6(r) })
}

// PodsUseIPv6 reports whether the cluster has an IPv6 Pod CIDR.
func (c *Cluster) PodsUseIPv6() bool { return slices.ContainsFunc(c.Network.PodRanges, isIPv6) }

// IPv6First reports whether IPv6 is the cluster's primary or only IP family.
func (c *Cluster) IPv6First() bool {
	return len(c.Network.PodRanges) > 0 && isIPv6(c.Network.PodRanges[0])
}

func isIPv6(cidr string) bool { return strings.Contains(cidr, ":") }

// HasAddressIn reports whether a CIDR contains the SSH address or an internal address of a host. For the Pod and
// Service CIDRs, validation allows that only in an adopted cluster.
func HasAddressIn(h v1alpha1.Host, cidr string) bool {
	prefix, _ := netip.ParsePrefix(cidr) // the zero value contains nothing
	return slices.ContainsFunc(append([]string{h.Address}, h.InternalAddresses...), func(text string) bool {
		a, _ := netip.ParseAddr(text)
		return prefix.Contains(a)
	})
}
