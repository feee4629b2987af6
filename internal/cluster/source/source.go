// Package source ties the certificates of etcd and registry hosts to the addresses that these hosts connect from, so
// that a stolen key is of little value on another machine.
package source

import (
	"context"
	"net"
	"net/netip"
	"slices"
)

// Addresses holds the source addresses that each host may use, by host name. A host without an entry may use any
// address, because settings from older releases have no entries.
type Addresses map[string][]netip.Addr

// Allows reports whether host may connect from remote, which is an IP address with a port.
func (a Addresses) Allows(host, remote string) bool {
	allowed, restricted := a[host]
	return !restricted || slices.Contains(allowed, IP(remote))
}

// IP returns the address of "address:port" in the form that Addresses holds, or the zero value if it is invalid.
func IP(addressAndPort string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(addressAndPort) // no list contains the zero value
	return canonical(parsed.Addr())
}

// canonical removes the zone, and converts an IPv4-mapped address, as dual-stack sockets report it, to IPv4.
func canonical(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }

// Local returns the address that host must bind to connect to target. It returns nil if the kernel's choice is
// allowed, or if no allowed address can be used. The kernel may choose a virtual IP or a temporary IPv6 address.
func (a Addresses) Local(ctx context.Context, host, target string) net.Addr {
	if len(a[host]) == 0 {
		return nil
	}
	if chosen, ok := route(ctx, nil, target); !ok || a.Allows(host, chosen) {
		return nil
	}
	for _, own := range a[host] {
		if _, ok := route(ctx, &net.UDPAddr{IP: own.AsSlice()}, target); ok {
			return &net.TCPAddr{IP: own.AsSlice()}
		}
	}
	return nil
}

// route returns the source address of a connection to target. Connecting a UDP socket sends no packet.
func route(ctx context.Context, from net.Addr, target string) (string, bool) {
	conn, err := (&net.Dialer{LocalAddr: from}).DialContext(ctx, "udp", target)
	if err != nil {
		return "", false
	}
	defer func() { _ = conn.Close() }()
	return conn.LocalAddr().String(), true
}
