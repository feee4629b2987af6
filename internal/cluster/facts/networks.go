package facts

import "net/netip"

// Network is an address or a route of a host.
type Network struct {
	// Prefix is the address with its prefix length, or the destination of the route.
	Prefix netip.Prefix `json:"prefix"`
	// Link is the interface. It is empty for a route that discards packets.
	Link string `json:"link,omitempty"`
	// Physical reports whether the interface is a device, a bond or a VLAN, which network plugins do not create.
	Physical bool `json:"physical,omitempty"`
	Route    bool `json:"route,omitempty"`
	// Gateway is the next hop of a route, if it has one.
	Gateway netip.Addr `json:"gateway,omitzero"`
}

// Families is a set of IP families.
type Families struct {
	IPv4 bool `json:"ipv4,omitempty"`
	IPv6 bool `json:"ipv6,omitempty"`
}
