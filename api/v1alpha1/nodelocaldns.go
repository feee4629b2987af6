package v1alpha1

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// NodeLocalDNS configures the DNS cache on each node.
type NodeLocalDNS struct {
	// Enabled runs the cache; false by default. Pods started afterwards query the cache first, and fall back to the
	// cluster DNS.
	Enabled bool `json:"enabled,omitempty"`
	// Address of the cache on every node, in 169.254.0.0/16 or fd00::/8. The default is 169.254.20.10, or
	// fd69:254:20::10 in an IPv6-only cluster.
	Address string `json:"address,omitempty"`
}

// Ports of the DNS cache. Queries to port 53 of its address are redirected to DNSCachePort. The other two are on
// loopback.
const (
	DNSCachePort        = 10272
	DNSCacheHealthPort  = 10273
	DNSCacheMetricsPort = 10274
)

// DNSCacheAddress returns the address of the DNS cache, or the zero Addr if the cache is disabled.
func (c *Cluster) DNSCacheAddress() netip.Addr {
	switch n := c.Addons.NodeLocalDNS; {
	case !n.Enabled:
		return netip.Addr{}
	case n.Address != "":
		a, _ := netip.ParseAddr(n.Address) // validation reports a parse error
		return a
	case c.podsHaveFamily(false):
		return netip.MustParseAddr("169.254.20.10")
	}
	return netip.MustParseAddr("fd69:254:20::10") // a link-local address would need each Pod's interface name
}

func (c *Cluster) podsHaveFamily(ipv6 bool) bool {
	return slices.ContainsFunc(c.Network.PodRanges, func(r string) bool { return strings.Contains(r, ":") == ipv6 })
}

// reservedAddresses are used by other services. A cache on one of them would make that service unreachable from the
// node and its Pods.
var reservedAddresses = []struct{ cidr, whose string }{
	{"169.254.0.0/24", "Tencent Cloud and Oracle Cloud services"},
	{"169.254.1.1/32", "Calico's Pod gateway"},
	{"169.254.2.0/24", "Oracle Cloud block volumes"},
	{"169.254.42.42/32", "the Scaleway metadata service"},
	{"169.254.169.0/24", "cloud metadata, DNS and time services"},
	{"169.254.170.0/24", "AWS credential services"},
	{"fd00:42::42/128", "the Scaleway metadata service"},
	{"fd00:c1::/32", "Oracle Cloud services"},
	{"fd00:ec2::/32", "AWS services"},
	{"fd20:ce::/32", "Google Cloud services"},
}

// checkNodeLocalDNS validates the address of the DNS cache, and the name servers and ports that could conflict with the
// cache.
func (v *validation) checkNodeLocalDNS(c *Cluster) {
	const field = "addons.nodeLocalDNS"
	cache, cacheAddress := c.Addons.NodeLocalDNS, c.DNSCacheAddress()
	if !cache.Enabled {
		// An explicit "enabled: false" may keep its address. Without the field, the user probably forgot it.
		if cache.Address != "" && !v.isSet(field+".enabled") {
			v.reject(field+".address", "enabled: true as well", "the DNS cache is off by default")
		}
		return
	}

	if why := c.dnsCacheAddressProblem(cacheAddress); why != "" {
		v.reject(field+".address", "an unused address in 169.254.0.0/16 or fd00::/8", "%s", why)
	}
	if len(c.Kubelet.ClusterDNS) > 2 {
		v.reject("kubelet.clusterDNS", "at most 2", "Pods use at most 3 name servers, and %s is the first", field)
	}

	for i, s := range c.Kubelet.ClusterDNS {
		if server, err := netip.ParseAddr(s); err == nil && server.IsLinkLocalUnicast() {
			v.reject(fmt.Sprintf("kubelet.clusterDNS[%d]", i), "the address of a Service, or no kubelet.clusterDNS",
				"%s forwards to these addresses, and adds its own address automatically", field)
		}
	}
	v.checkNoCacheLoop(c.Addons.CoreDNS, cacheAddress)
	v.checkPortsFree(c, field, DNSCachePort, DNSCacheHealthPort, DNSCacheMetricsPort)
}

// dnsCacheAddressProblem returns the reason why the cache cannot use an address, or "" if it can.
func (c *Cluster) dnsCacheAddressProblem(address netip.Addr) string {
	isInCIDR := func(cidr string) bool {
		p, err := netip.ParsePrefix(cidr)
		return err == nil && p.Contains(address)
	}

	isSameAddress := func(s string) bool {
		other, err := netip.ParseAddr(s)
		return err == nil && other == address
	}
	switch {
	case !isInCIDR("169.254.0.0/16") && !isInCIDR("fd00::/8"): // neither link-local IPv4 nor unique local IPv6
		return fmt.Sprintf("%q is invalid", c.Addons.NodeLocalDNS.Address)
	case !c.podsHaveFamily(address.Is6()):
		return fmt.Sprintf("no Pod CIDR has the IP family of %s", address)
	case slices.ContainsFunc(slices.Concat(c.Network.PodRanges, c.Network.ServiceRanges), isInCIDR):
		return fmt.Sprintf("%s is in a Pod CIDR or a Service CIDR", address)
	case isSameAddress(c.Endpoint.Address):
		return fmt.Sprintf("%s is endpoint.address", address)
	}

	for _, h := range c.Hosts {
		if isSameAddress(h.Address) || slices.ContainsFunc(h.InternalAddresses, isSameAddress) {
			return fmt.Sprintf("%s is the address of host %s", address, h.Name)
		}
	}

	for _, reserved := range reservedAddresses {
		if isInCIDR(reserved.cidr) {
			return fmt.Sprintf("%s is reserved for %s", address, reserved.whose)
		}
	}
	return ""
}
