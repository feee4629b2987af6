package cluster

import (
	"slices"
	"strings"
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
