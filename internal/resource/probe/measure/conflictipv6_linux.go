package measure

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv6"
)

// findNDPLink returns the Ethernet interface with an IPv6 address in the same /64 as a. It returns nil if there is
// none, or if this machine has the address itself, because the kernel has then checked it for duplicates.
func findNDPLink(a netip.Addr) (netlink.Link, error) {
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_V6)
	if err != nil {
		return nil, err
	}

	linkIndex := 0 // interface indexes start at 1, so 0 means none
	for _, assigned := range addresses {
		switch ip, _ := netip.AddrFromSlice(assigned.IP); {
		case ip == a:
			return nil, nil
		case linkIndex == 0 && netip.PrefixFrom(ip, 64).Contains(a):
			linkIndex = assigned.LinkIndex
		}
	}

	if linkIndex == 0 {
		return nil, nil
	}
	l, err := netlink.LinkByIndex(linkIndex)
	if err != nil || !resolvesNeighbors(l) {
		return nil, err
	}
	return l, nil
}

// The layout of Neighbor Discovery messages (RFC 4861). Offsets are in bytes.
const (
	ndpTarget, ndpOptions = 8, 24
	sourceMACOption       = 1
	targetMACOption       = 2
	ndpHopLimit           = 255
)

// solicitation returns a neighbor solicitation for an address. The kernel fills in the checksum.
func solicitation(own net.HardwareAddr, a netip.Addr) []byte {
	header := [ndpTarget]byte{byte(ipv6.ICMPTypeNeighborSolicitation)}
	return slices.Concat(header[:], a.AsSlice(), []byte{sourceMACOption, 1}, own)
}

// advertisedMAC returns the MAC address in b if b is a neighbor advertisement for a. Otherwise it returns nil.
func advertisedMAC(b []byte, a netip.Addr) net.HardwareAddr {
	if len(b) < ndpOptions || b[0] != byte(ipv6.ICMPTypeNeighborAdvertisement) ||
		!bytes.Equal(b[ndpTarget:ndpOptions], a.AsSlice()) {
		return nil
	}
	// The second byte of an option is its length, in units of 8 bytes.
	for rest := b[ndpOptions:]; len(rest) >= 8 && rest[1] > 0; rest = rest[min(len(rest), 8*int(rest[1])):] {
		if rest[0] == targetMACOption {
			return bytes.Clone(rest[2:8])
		}
	}
	return nil
}

// probeIPv6Address returns the MAC address of the machine that answers neighbor solicitations for a, or "".
func probeIPv6Address(ctx context.Context, link netlink.Link, a netip.Addr, wait time.Duration) (string, error) {
	conn, err := icmp.ListenPacket("ip6:ipv6-icmp", "::")
	if err != nil {
		return "", fmt.Errorf("opening an ICMPv6 socket: %w", err)
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // interrupts a read
	defer stop()

	// The solicited-node multicast address ends in the last three bytes of a (RFC 4291).
	group := netip.MustParseAddr("ff02::1:ff00:0").As16()
	copy(group[13:], a.AsSlice()[13:])
	via := &ipv6.ControlMessage{HopLimit: ndpHopLimit, IfIndex: link.Attrs().Index}
	buffer := make([]byte, 1<<11)

	// Probe twice, in case one packet is lost.
	for range 2 {
		_, err := conn.IPv6PacketConn().WriteTo(solicitation(link.Attrs().HardwareAddr, a), via,
			&net.IPAddr{IP: group[:]})
		if err != nil {
			return "", fmt.Errorf("sending a neighbor solicitation on %s: %w", link.Attrs().Name, err)
		}

		// Read until the advertisement arrives or a read fails, normally at the deadline.
		err = conn.SetReadDeadline(time.Now().Add(wait / 2))
		for err == nil {
			var n int
			n, _, err = conn.ReadFrom(buffer)
			if other := advertisedMAC(buffer[:max(n, 0)], a); other != nil {
				return other.String(), nil
			}
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return "", fmt.Errorf("waiting for a neighbor advertisement on %s: %w", link.Attrs().Name, err)
		}
	}
	return "", nil
}
