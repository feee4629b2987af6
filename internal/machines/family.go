package machines

import (
	"fmt"
	"net/netip"
	"strings"
)

// IPFamily selects the addresses that the machines of a set have. It is fixed when the set is created.
type IPFamily string

// IP families of a set.
const (
	IPv4      IPFamily = "ipv4"
	DualStack IPFamily = "dual"
	IPv6      IPFamily = "ipv6"
)

// network describes the addresses of a set.
type network struct {
	Subnet subnet   `json:"subnet"`
	Family IPFamily `json:"ipFamily,omitempty"` // empty means IPv4
}

func (n network) hasIPv4() bool { return n.Family != IPv6 }

func (n network) hasIPv6() bool { return n.Family == IPv6 || n.Family == DualStack }

// addresses returns a machine's addresses, IPv4 first. SSH uses the first.
func (n network) addresses(index int) []netip.Addr {
	var all []netip.Addr
	if n.hasIPv4() {
		all = append(all, n.Subnet.machine(index))
	}
	if n.hasIPv6() {
		all = append(all, n.Subnet.machineIPv6(index))
	}
	return all
}

// unit returns the systemd-networkd configuration of a machine.
func (n network) unit(index int) string {
	var b strings.Builder
	b.WriteString("[Match]\nName=eth0\n\n[Network]\n")
	if n.hasIPv4() {
		fmt.Fprintf(&b, "Address=%s/%d\nGateway=%s\n", n.Subnet.machine(index), n.Subnet.machines().Bits(),
			n.Subnet.gateway())
	}
	if n.hasIPv6() {
		fmt.Fprintf(&b, "Address=%s/%d\nGateway=%s\n", n.Subnet.machineIPv6(index), n.Subnet.machinesIPv6().Bits(),
			n.Subnet.gatewayIPv6())
	}
	b.WriteString("LLDP=no\nIPv6AcceptRA=no\n")
	return b.String()
}

// The IPv6 addresses of a set are unique local addresses (RFC 4193) that repeat the digits of its IPv4 addresses:
// 198.18.5.11 corresponds to fd6b:198:18:5::11. As with IPv4, the container host is outside the machines' network, at
// fd6b:198:18:f005::254, so machines need their default route to reach it.

func (n subnet) machinesIPv6() netip.Prefix { return netip.PrefixFrom(toIPv6(n.at(0)), 64) }

func (n subnet) gatewayIPv6() netip.Addr { return toIPv6(n.gateway()) }

func (n subnet) machineIPv6(index int) netip.Addr { return toIPv6(n.machine(index)) }

func (n subnet) hostAddrIPv6() netip.Addr {
	b := toIPv6(n.hostAddr()).As16()
	b[6] |= 0xf0
	return netip.AddrFrom16(b)
}

func toIPv6(ipv4 netip.Addr) netip.Addr {
	b := ipv4.As4()
	return netip.MustParseAddr(fmt.Sprintf("fd6b:%d:%d:%d::%d", b[0], b[1], b[2], b[3]))
}
