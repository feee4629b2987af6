package etcd

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
)

// addresses are those by which a member is reached, on its own host, too.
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

// sourceAddress is the one from which a host reaches others in the subnet of its internal address, where that is
// another: Linux takes the first IPv4 address that it has there. Members refuse a peer whose certificate lacks it
// (checkCertSAN in client/pkg/transport/listener_tls.go of etcd v3.7).
func sourceAddress(h v1alpha1.Host, f facts.Host) []netip.Addr {
	own, _ := netip.ParseAddr(cluster.NodeAddress(h))
	for _, i := range f.Interfaces {
		if !own.Is4() || !slices.ContainsFunc(i.Addresses, func(p netip.Prefix) bool { return p.Addr() == own }) {
			continue
		}
		first := i.Addresses[slices.IndexFunc(i.Addresses, func(p netip.Prefix) bool { return p.Contains(own) })]
		if first.Addr() != own {
			return []netip.Addr{first.Addr()}
		}
	}
	return nil
}
