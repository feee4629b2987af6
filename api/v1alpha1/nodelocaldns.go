package v1alpha1

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// NodeLocalDNS are the options of the DNS cache on each node.
type NodeLocalDNS struct {
	// Enabled runs it; false by default. Pods that start from then on ask it first, then the cluster's DNS.
	Enabled bool `json:"enabled,omitempty"`
	// Address that it has on every node, in 169.254.0.0/16 or fd00::/8; 169.254.20.10 by default, or fd69:254:20::10
	// where Pods have only IPv6.
	Address string `json:"address,omitempty"`
}

// Ports of the DNS cache. Queries to port 53 of its address are led to the first; the others are on loopback.
const (
	DNSCachePort        = 10272
	DNSCacheHealthPort  = 10273
	DNSCacheMetricsPort = 10274
)

// DNSCacheAddress is that of the DNS cache; it is not valid if there is to be none.
func (c *Cluster) DNSCacheAddress() netip.Addr {
	switch n := c.Addons.NodeLocalDNS; {
	case !n.Enabled:
		return netip.Addr{}
	case n.Address != "":
		a, _ := netip.ParseAddr(n.Address) // validation says what is wrong with it
		return a
	case c.podsHaveFamily(false):
		return netip.MustParseAddr("169.254.20.10")
	}
	return netip.MustParseAddr("fd69:254:20::10") // a link-local one would need the name of each Pod's interface
}

func (c *Cluster) podsHaveFamily(ipv6 bool) bool {
	return slices.ContainsFunc(c.Network.PodRanges, func(r string) bool { return strings.Contains(r, ":") == ipv6 })
}

// othersAddresses would be hidden from a node and its Pods by a cache that has one.
var othersAddresses = []struct{ cidr, whose string }{
	{"169.254.0.0/24", "services of Tencent Cloud and Oracle Cloud"},
	{"169.254.1.1/32", "the gateway of Calico's Pods"},
	{"169.254.2.0/24", "block volumes of Oracle Cloud"},
	{"169.254.42.42/32", "the metadata service of Scaleway"},
	{"169.254.169.0/24", "metadata, DNS and time services of clouds"},
	{"169.254.170.0/24", "credential services of AWS"},
	{"fd00:42::42/128", "the metadata service of Scaleway"},
	{"fd00:c1::/32", "services of Oracle Cloud"},
	{"fd00:ec2::/32", "services of AWS"},
	{"fd20:ce::/32", "services of Google Cloud"},
}

func (v *validation) checkNodeLocalDNS(c *Cluster) {
	const field = "addons.nodeLocalDNS"
	n, a := c.Addons.NodeLocalDNS, c.DNSCacheAddress()
	if !n.Enabled {
		if n.Address != "" && !v.stated(field+".enabled") {
			v.say(field+".address", "enabled: true beside it", "the DNS cache is off by default")
		}
		return
	}
	if why := c.unfitForDNSCache(a); why != "" {
		v.say(field+".address", "an unused address in 169.254.0.0/16 or fd00::/8", "%s", why)
	}
	if len(c.Kubelet.ClusterDNS) > 2 {
		v.say("kubelet.clusterDNS", "at most 2", "Pods take 3 name servers, and %s is the first", field)
	}
	for i, s := range c.Kubelet.ClusterDNS {
		if server, err := netip.ParseAddr(s); err == nil && server.IsLinkLocalUnicast() {
			v.say(fmt.Sprintf("kubelet.clusterDNS[%d]", i), "the address of a Service, or no kubelet.clusterDNS",
				"%s forwards to these, and adds its own address itself", field)
		}
	}
	for i, s := range c.Addons.CoreDNS.Upstream {
		if server, err := netip.ParseAddr(s); err == nil && server == a {
			v.say(fmt.Sprintf("addons.coreDNS.upstream[%d]", i), "a name server outside of the cluster",
				"%s is the DNS cache, which asks CoreDNS", a)
		}
	}
	v.checkPortsFree(c, field, DNSCachePort, DNSCacheHealthPort, DNSCacheMetricsPort)
}

// unfitForDNSCache says why the cache cannot have an address; nothing if it can.
func (c *Cluster) unfitForDNSCache(a netip.Addr) string {
	in := func(cidr string) bool {
		p, err := netip.ParsePrefix(cidr)
		return err == nil && p.Contains(a)
	}
	is := func(s string) bool {
		other, err := netip.ParseAddr(s)
		return err == nil && other == a
	}
	switch {
	case !in("169.254.0.0/16") && !in("fd00::/8"):
		return fmt.Sprintf("%q is invalid", c.Addons.NodeLocalDNS.Address)
	case !c.podsHaveFamily(a.Is6()):
		return fmt.Sprintf("Pods have no address of the family of %s", a)
	case slices.ContainsFunc(slices.Concat(c.Network.PodRanges, c.Network.ServiceRanges), in):
		return fmt.Sprintf("%s is in a Pod CIDR or a Service CIDR", a)
	case is(c.Endpoint.Address):
		return fmt.Sprintf("%s is endpoint.address", a)
	}
	for _, h := range c.Hosts {
		if is(h.Address) || slices.ContainsFunc(h.InternalAddresses, is) {
			return fmt.Sprintf("%s is that of %s", a, h.Name)
		}
	}
	for _, o := range othersAddresses {
		if in(o.cidr) {
			return fmt.Sprintf("%s is reserved for %s", a, o.whose)
		}
	}
	return ""
}
