package measure

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Conflicts checks whether other machines use the addresses that this machine has or will have. For each address it
// sends ARP probes (RFC 5227) or IPv6 neighbor solicitations, and waits for replies for the given time.
//
// It skips addresses outside this machine's networks. It also skips IPv6 addresses that are already assigned, because
// the kernel detects duplicates of those itself. A duplicate of an assigned IPv6 virtual IP thus goes unnoticed,
// because keepalived disables the kernel's detection.
func (Local) Conflicts(ctx context.Context, addresses []netip.Addr, wait time.Duration) []Conflict {
	var list []Conflict
	macs := localMACs()
	for _, a := range addresses {
		find := findARPLink
		if a.Is6() {
			find = findNDPLink
		}
		link, err := find(a)
		if link == nil && err == nil {
			continue // there is no interface on which to probe for it
		}

		c := Conflict{Address: a}
		switch {
		case err != nil:
			// The failed search for the interface is recorded below.
		case a.Is6():
			c.Hardware, err = probeIPv6Address(ctx, link, a, wait)
		default:
			c.Hardware, err = probeIPv4Address(ctx, link, macs, a, wait)
		}
		if err != nil {
			c.Why = err.Error()
		}
		list = append(list, c)
	}
	return list
}

// localMACs returns all MAC addresses of this machine. They are needed because the kernel answers ARP for its addresses
// on every interface (arp_ignore, Documentation/networking/ip-sysctl.rst).
func localMACs() []net.HardwareAddr {
	links, err := netlink.LinkList()
	if err != nil {
		return nil // the probe will fail for the same reason
	}
	return lists.Map(links, func(l netlink.Link) net.HardwareAddr { return l.Attrs().HardwareAddr })
}

// resolvesNeighbors reports whether an interface has an Ethernet address, and uses ARP or IPv6 neighbor discovery.
func resolvesNeighbors(l netlink.Link) bool {
	return len(l.Attrs().HardwareAddr) == 6 && l.Attrs().RawFlags&unix.IFF_NOARP == 0
}

// findARPLink returns the interface that has the address or, failing that, whose subnet contains it. It considers only
// Ethernet interfaces that use ARP, and returns nil if none matches.
func findARPLink(a netip.Addr) (netlink.Link, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return nil, err
	}

	var sameSubnet netlink.Link
	for _, l := range links {
		if !resolvesNeighbors(l) {
			continue
		}
		addresses, err := netlink.AddrList(l, netlink.FAMILY_V4)
		if err != nil {
			return nil, err
		}

		for _, assigned := range addresses {
			if ip, ok := netip.AddrFromSlice(assigned.IP.To4()); ok && ip == a {
				return l, nil
			}
			if sameSubnet == nil && assigned.IPNet.Contains(a.AsSlice()) {
				sameSubnet = l
			}
		}
	}
	return sameSubnet, nil
}

// The packet length in bytes and the opcodes of ARP over Ethernet (RFC 826).
const (
	arpLength  = 28
	arpRequest = 1
	arpReply   = 2
)

// arpProbe returns an ARP request for an address, with the sender address 0.0.0.0.
func arpProbe(hardware net.HardwareAddr, a netip.Addr) []byte {
	b := binary.BigEndian.AppendUint16(nil, 1) // Ethernet
	b = binary.BigEndian.AppendUint16(b, unix.ETH_P_IP)
	b = append(b, 6, 4)
	b = binary.BigEndian.AppendUint16(b, arpRequest)
	b = append(append(b, hardware...), 0, 0, 0, 0)
	return append(append(b, 0, 0, 0, 0, 0, 0), a.AsSlice()...)
}

// conflictingMAC returns the sender's MAC address if the ARP packet b shows another machine using address a. Otherwise
// it returns nil.
func conflictingMAC(b []byte, ownMACs []net.HardwareAddr, a netip.Addr) net.HardwareAddr {
	if len(b) < arpLength {
		return nil
	}
	// The layout of the packet is defined in RFC 826.
	protocol := binary.BigEndian.Uint16(b[2:])
	macLength := b[4]
	ipLength := b[5]
	if protocol != unix.ETH_P_IP || macLength != 6 || ipLength != 4 {
		return nil // not ARP for IPv4 over Ethernet
	}

	senderMAC := b[8:14]
	senderIP := b[14:18]
	fromThisMachine := slices.ContainsFunc(ownMACs, func(o net.HardwareAddr) bool { return bytes.Equal(senderMAC, o) })
	if !bytes.Equal(senderIP, a.AsSlice()) || fromThisMachine {
		return nil
	}
	if op := binary.BigEndian.Uint16(b[6:]); op != arpReply && op != arpRequest {
		return nil
	}
	return net.HardwareAddr(bytes.Clone(senderMAC))
}

// probeIPv4Address sends ARP probes for a, and returns the MAC address of another machine that uses it, or "" if none
// replies in time. ownMACs lists this machine's MAC addresses.
func probeIPv4Address(ctx context.Context, link netlink.Link, ownMACs []net.HardwareAddr, a netip.Addr,
	wait time.Duration) (string, error) {
	protocol := htons(unix.ETH_P_ARP)
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, int(protocol))
	if err != nil {
		return "", fmt.Errorf("opening an ARP socket: %w", err)
	}
	defer func() { _ = unix.Close(fd) }()

	broadcast := unix.SockaddrLinklayer{Protocol: protocol, Ifindex: link.Attrs().Index, Halen: 6,
		Addr: [8]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}}
	if err := unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: link.Attrs().Index}); err != nil {
		return "", fmt.Errorf("listening for ARP on %s: %w", link.Attrs().Name, err)
	}

	// Probe twice, in case one packet is lost.
	for range 2 {
		if err := unix.Sendto(fd, arpProbe(link.Attrs().HardwareAddr, a), 0, &broadcast); err != nil {
			return "", fmt.Errorf("sending an ARP probe on %s: %w", link.Attrs().Name, err)
		}

		other, err := awaitConflict(ctx, fd, ownMACs, a, time.Now().Add(wait/2))
		if err != nil {
			return "", err
		}
		if other != nil {
			return other.String(), nil
		}
	}
	return "", nil
}

// awaitConflict reads ARP packets from the socket fd until one shows another machine using address a, and returns that
// machine's MAC address. It returns nil at the deadline.
func awaitConflict(ctx context.Context, fd int, ownMACs []net.HardwareAddr, a netip.Addr,
	deadline time.Time) (net.HardwareAddr, error) {
	buffer := make([]byte, 1<<11)
	for {
		remaining := time.Until(deadline)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if remaining <= 0 {
			return nil, nil
		}

		// Poll in short intervals to notice when ctx ends.
		packet, err := receivePacket(fd, buffer, min(remaining, 100*time.Millisecond))
		if err != nil {
			return nil, err
		}
		if other := conflictingMAC(packet, ownMACs, a); other != nil {
			return other, nil
		}
	}
}

// receivePacket reads one packet from the socket fd into buffer and returns it. It returns nil if no packet arrives
// within the timeout, or if a signal interrupts the wait.
func receivePacket(fd int, buffer []byte, timeout time.Duration) ([]byte, error) {
	milliseconds := int(timeout/time.Millisecond) + 1 // round up, because poll does not wait at all for 0
	ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, milliseconds)
	if err != nil && !errors.Is(err, unix.EINTR) {
		return nil, err
	}
	if ready <= 0 {
		return nil, nil
	}

	length, _, err := unix.Recvfrom(fd, buffer, unix.MSG_DONTWAIT)
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return buffer[:length], nil
}

func htons(n uint16) uint16 { return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, n)) }
