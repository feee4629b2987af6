package gather

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// network fills in the host's addresses, interfaces and routes.
func (g *gatherer) network(f *facts.Host) {
	links, err := dump(netlink.LinkList)
	if err != nil {
		g.recordError(fmt.Errorf("listing network interfaces: %w", err))
		return
	}

	routes, err := dump(func() ([]netlink.Route, error) { return netlink.RouteList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		g.recordError(fmt.Errorf("listing routes: %w", err))
		return
	}
	f.Addresses, f.Interfaces, err = addresses(links, routes)
	g.recordError(err)

	// The list is incomplete only if addresses keep changing, as on a node that starts many Pods. That is no reason to
	// fail the host.
	allAddresses, _ := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	f.ContainerInterfaces = containerInterfaces(links, allAddresses)
	f.Networks = networks(links, allAddresses, routes)
	g.ipv6(f, links, allAddresses, routes)
	f.NoDefaultRoute = withoutDefaultRoute(routes)
	if f.Kubernetes.Joined {
		f.PodNetwork = g.podNetwork(f.Kubernetes, links, routes)
	}
}

// networkd is the unit that configures the network on Ubuntu servers and many cloud images.
const networkd = "systemd-networkd.service"

// withoutDefaultRoute returns the IP families that have no default route.
func withoutDefaultRoute(routes []netlink.Route) facts.Families {
	lacks := func(family int) bool {
		return !slices.ContainsFunc(routes, func(r netlink.Route) bool {
			return r.Family == family && r.Type == unix.RTN_UNICAST && prefixOf(r.Dst).Bits() <= defaultRouteBits
		})
	}
	return facts.Families{IPv4: lacks(unix.AF_INET), IPv6: lacks(unix.AF_INET6)}
}

// clusterLinks matches the interfaces of flannel, Calico, Cilium, kube-proxy, kube-router and node-local DNS caches.
var clusterLinks = regexp.MustCompile(
	`^(cni0$|flannel|cali|tunl0$|kube-|nodelocaldns$|cilium_|lxc([0-9a-f]{12}|_health)$)|\.cali(co)?$|^wg-v6\.cali`)

const (
	// felixProtocol marks the routes that Calico's Felix creates (its setting deviceRouteProtocol).
	felixProtocol = 80
	// defaultRouteBits is the longest prefix that counts as a default route: VPNs use two /1 routes, or 2000::/3.
	defaultRouteBits = 3
	// maxSimilarNetworks limits the addresses, and the routes, that have the same prefix length. A node can have a
	// route to each of 5,000 other nodes, and those must not crowd out the rest.
	maxSimilarNetworks = 32
)

// networks returns the addresses and routes that belong to the host and not to a cluster.
func networks(links []netlink.Link, addresses []netlink.Addr, routes []netlink.Route) []facts.Network {
	byIndex := map[int]netlink.Link{}
	for _, l := range links {
		byIndex[l.Attrs().Index] = l
	}

	// At most maxSimilarNetworks are listed for each class.
	type class struct {
		route                   bool
		prefixBits, addressBits int
	}

	var list []facts.Network
	count := map[class]int{}
	add := func(n facts.Network, linkIndex int) {
		if l := byIndex[linkIndex]; l != nil {
			n.Link = l.Attrs().Name
			n.Physical = slices.Contains([]string{"device", "bond", "vlan"}, l.Type())
		}
		c := class{route: n.Route, prefixBits: n.Prefix.Bits(), addressBits: n.Prefix.Addr().BitLen()}
		if n.Prefix.Addr().IsGlobalUnicast() && !clusterLinks.MatchString(n.Link) && count[c] < maxSimilarNetworks {
			count[c]++
			list = append(list, n)
		}
	}

	for _, a := range addresses {
		add(facts.Network{Prefix: prefixOf(a.IPNet)}, a.LinkIndex)
	}

	for _, r := range routes {
		destination := prefixOf(r.Dst)
		isDefault := destination.Bits() <= defaultRouteBits
		repeatsAddress := r.Protocol == unix.RTPROT_KERNEL // the kernel adds a route for each address
		fromCalico := r.Protocol == unix.RTPROT_BIRD || r.Protocol == felixProtocol
		if isDefault || repeatsAddress || fromCalico {
			continue
		}
		if len(r.MultiPath) > 0 { // the first next hop represents the route
			r.Gw = r.MultiPath[0].Gw
			r.LinkIndex = r.MultiPath[0].LinkIndex
		}
		gateway, _ := netip.AddrFromSlice(r.Gw)
		add(facts.Network{Prefix: destination, Route: true, Gateway: gateway.Unmap()}, r.LinkIndex)
	}
	return list
}

// prefixOf converts n without masking its address. It returns the zero prefix for nil.
func prefixOf(n *net.IPNet) netip.Prefix {
	if n == nil {
		return netip.Prefix{}
	}
	a, _ := netip.AddrFromSlice(n.IP)
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(a.Unmap(), bits)
}
