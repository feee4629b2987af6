package resource

import (
	"net/netip"
	"time"
)

// Route is an entry of the kernel's main routing table.
type Route struct {
	To netip.Prefix
	// Link is empty if the route has no interface, or several.
	Link    string
	Gateway netip.Addr
	Metric  int
	// Drops is true for the types blackhole, unreachable and prohibit.
	Drops bool
	// Unlabelled is true if the program that added the route set no protocol. Routing daemons, network managers and
	// DHCP clients set one; flannel and "ip route add" do not.
	Unlabelled bool
}

// WireGuardDevice is the state of a WireGuard interface, without its private key.
type WireGuardDevice struct {
	Port  int
	Peers []WireGuardPeer
}

// WireGuardPeer is another machine to which a WireGuard interface sends packets.
type WireGuardPeer struct {
	Endpoint netip.AddrPort
	// Ranges are the addresses behind the peer. It has none if a newer key of the same machine has taken them over.
	Ranges []netip.Prefix
	// Handshake is the time of the last handshake, or zero.
	Handshake time.Time
}
