package etcd

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// addresses returns the addresses of a member: the host's internal addresses and loopback.
func addresses(h v1alpha1.Host) []netip.Addr {
	var list []netip.Addr
	for _, s := range append(h.InternalAddresses[:len(h.InternalAddresses):len(h.InternalAddresses)], "127.0.0.1",
		"::1") {
		if a, err := netip.ParseAddr(s); err == nil {
			list = append(list, a)
		}
	}
	return list
}

// sourceAddress returns the source address of the host's connections within the subnet of its internal address, if it
// differs from the internal address. Linux picks the host's first IPv4 address in that subnet. etcd rejects a peer
// whose certificate lacks its source address (checkCertSAN in client/pkg/transport/listener_tls.go of etcd v3.7).
func sourceAddress(h v1alpha1.Host, f facts.Host) []netip.Addr {
	nodeAddress, _ := netip.ParseAddr(cluster.NodeAddress(h))
	isNodeAddress := func(p netip.Prefix) bool { return p.Addr() == nodeAddress }
	inSameSubnet := func(p netip.Prefix) bool { return p.Contains(nodeAddress) }
	for _, link := range f.Interfaces {
		if !nodeAddress.Is4() || !slices.ContainsFunc(link.Addresses, isNodeAddress) {
			continue
		}
		first := link.Addresses[slices.IndexFunc(link.Addresses, inSameSubnet)]
		if first.Addr() != nodeAddress {
			return []netip.Addr{first.Addr()}
		}
	}
	return nil
}

// maxSourceAddresses limits how many IPv6 addresses a host can add to its own peer certificate.
const maxSourceAddresses = 16

// ipv6SourceAddresses is like sourceAddress for an IPv6 node address. The kernel's choice depends on the peer and on
// the order in which the addresses appeared (RFC 6724), so the result has all stable addresses of the interface, such
// as one from SLAAC beside a static one. It omits the endpoint's address and the internal addresses of all hosts.
func ipv6SourceAddresses(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []netip.Addr {
	nodeAddress, _ := netip.ParseAddr(cluster.NodeAddress(h))
	if !nodeAddress.Is6() {
		return nil
	}

	endpoint, _ := netip.ParseAddr(c.Endpoint.Address) // the zero value for a DNS name
	excluded := map[netip.Addr]bool{endpoint: true}
	for _, other := range c.Hosts {
		for _, a := range addresses(other) {
			excluded[a] = true
		}
	}

	list := slices.SortedFunc(slices.Values(f.InterfaceWith(nodeAddress).IPv6Sources.Stable), netip.Addr.Compare)
	list = slices.DeleteFunc(list, func(a netip.Addr) bool { return excluded[a] || !a.Is6() || a.Is4In6() })
	return list[:min(len(list), maxSourceAddresses)]
}
