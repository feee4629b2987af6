package measure

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sort"
	"sync"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// Paths measures the paths to several addresses concurrently.
func (Local) Paths(ctx context.Context, to []netip.Addr) []Path {
	list := make([]Path, len(to))
	var all sync.WaitGroup
	for i, a := range to {
		all.Go(func() {
			list[i] = Path{To: a}
			limited, cancel := context.WithTimeout(ctx, pathTimeout)
			defer cancel()
			if err := list[i].measure(limited); err != nil {
				list[i].Why = err.Error()
				list[i].NoRoute = errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH)
			}
		})
	}
	all.Wait()
	return list
}

const (
	// tries is the number of attempts per packet size, since packets may be lost.
	tries = 3
	// smallPacket is a total packet size, in bytes, that fits every path.
	smallPacket = 96
	// firstReplyTimeout is how long to wait for the first reply.
	firstReplyTimeout = 700 * time.Millisecond
	// minReplyTimeout is the minimum wait for later replies.
	minReplyTimeout = 100 * time.Millisecond
	// pathTimeout limits the whole measurement of one path.
	pathTimeout = 25 * time.Second
)

// commonMTUs lists typical path MTUs in ascending order: the IPv4 and IPv6 minimums, Ethernet with various tunnels or
// PPPoE, plain Ethernet, and jumbo frames.
var commonMTUs = []int{576, 1000, 1200, 1280, 1300, 1350, 1370, 1380, 1400, 1412, 1420, 1430, 1440, 1450, 1460, 1472,
	1476, 1480, 1492, 1500, 8900, 8950, 9000}

// measure fills in p: the route's MTU (Sends), the round-trip time (Took), and the size of the largest packet that
// reaches p.To (Carries). If that size is less than the route's MTU, it also tests whether Path MTU discovery works
// (Told).
func (p *Path) measure(ctx context.Context) error {
	mtu, err := routeMTU(p.To)
	if err != nil {
		return fmt.Errorf("looking up the route to %s: %w", p.To, err)
	}
	p.Sends = mtu
	conn, err := listen(ctx, p.To)
	if err != nil {
		return fmt.Errorf("opening an ICMP socket: %w", err)
	}
	defer func() { _ = conn.Close() }()

	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) }) // interrupts a read
	defer stop()

	pinger := echo{c: conn, to: p.To, id: uint16(os.Getpid())}
	p.Took, p.Answers, err = pinger.try(ctx, smallPacket, firstReplyTimeout)
	if err != nil || !p.Answers {
		return err
	}
	wait := max(minReplyTimeout, 5*p.Took)
	if _, fullSizeArrives, err := pinger.try(ctx, mtu, wait); err != nil || fullSizeArrives {
		p.Carries = mtu
		return err
	}

	// Full-size packets are lost. Binary-search the common MTUs for the smallest one that gets no reply.
	smallerMTUs := slices.DeleteFunc(slices.Clone(commonMTUs),
		func(size int) bool { return size >= mtu })
	var probeErr error
	firstTooLarge := sort.Search(len(smallerMTUs), func(i int) bool {
		_, arrives, err := pinger.try(ctx, smallerMTUs[i], wait)
		probeErr = errors.Join(probeErr, err)
		return !arrives
	})
	if firstTooLarge > 0 {
		p.Carries = smallerMTUs[firstTooLarge-1]
	}
	if probeErr == nil {
		p.Told, probeErr = pmtuDiscoveryWorks(ctx, p.To, mtu, wait)
	}
	return probeErr
}

// pmtuDiscoveryWorks reports whether the network answers an oversized packet with an ICMP error and the kernel lowers
// the path MTU in response.
func pmtuDiscoveryWorks(ctx context.Context, to netip.Addr, mtu int, wait time.Duration) (bool, error) {
	const discard = "9" // the discard port (RFC 863)
	header := 28        // the size of the IP and UDP headers
	if to.Is6() {
		header = 48
	}

	forbidFragmentation := func(_, _ string, raw syscall.RawConn) error {
		var optionErr error
		controlErr := raw.Control(func(fd uintptr) { optionErr = setDiscovery(int(fd), to, unix.IP_PMTUDISC_DO) })
		return errors.Join(controlErr, optionErr)
	}
	dialer := net.Dialer{Control: forbidFragmentation}
	c, err := dialer.DialContext(ctx, "udp", net.JoinHostPort(to.String(), discard))
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()

	raw, err := c.(*net.UDPConn).SyscallConn()
	if err != nil {
		return false, err
	}

	for range tries {
		_, _ = c.Write(make([]byte, mtu-header)) // the port need not be open
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return false, ctx.Err()
		}

		pathMTU, err := socketPathMTU(raw, to)
		if err != nil {
			return false, err
		}
		if pathMTU < mtu {
			return true, nil
		}
	}
	return false, nil
}

// socketPathMTU returns the path MTU that the kernel currently assumes for a socket that is connected to an address.
func socketPathMTU(raw syscall.RawConn, to netip.Addr) (int, error) {
	level := unix.IPPROTO_IP
	option := unix.IP_MTU
	if to.Is6() {
		level = unix.IPPROTO_IPV6
		option = unix.IPV6_MTU
	}

	var pathMTU int
	var optionErr error
	controlErr := raw.Control(func(fd uintptr) { pathMTU, optionErr = unix.GetsockoptInt(int(fd), level, option) })
	return pathMTU, errors.Join(controlErr, optionErr)
}

// setDiscovery sets a socket's Path MTU discovery mode (ip(7)). IPv6 uses the same values.
func setDiscovery(fd int, to netip.Addr, how int) error {
	if to.Is6() {
		return unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, how)
	}
	return unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, how)
}

// routeMTU returns the MTU of the route or interface that leads to an address.
func routeMTU(to netip.Addr) (int, error) {
	route, err := lookUpRoute(to, netlink.RouteGetOptions{})
	if err != nil {
		return 0, err
	}
	if route.MTU > 0 {
		return route.MTU, nil
	}

	link, err := netlink.LinkByIndex(route.LinkIndex)
	if err != nil {
		return 0, err
	}
	return min(link.Attrs().MTU, 1<<16-1), nil // the loopback MTU exceeds the maximum packet size
}

// listen opens an ICMP socket that forbids fragmentation and ignores cached path MTUs.
func listen(ctx context.Context, to netip.Addr) (net.PacketConn, error) {
	network := "ip4:icmp"
	all := "0.0.0.0"
	if to.Is6() {
		network = "ip6:ipv6-icmp"
		all = "::"
	}
	lc := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		var err error
		return errors.Join(raw.Control(func(fd uintptr) { err = setDiscovery(int(fd), to, unix.IP_PMTUDISC_PROBE) }),
			err)
	}}
	return lc.ListenPacket(ctx, network, all)
}

// echo sends ICMP echo requests and waits for the replies.
type echo struct {
	c   net.PacketConn
	to  netip.Addr
	id  uint16
	seq uint16
}

// try sends up to tries requests of the given size, and stops at the first reply.
func (e *echo) try(ctx context.Context, length int, wait time.Duration) (time.Duration, bool, error) {
	for range tries {
		took, ok, err := e.once(ctx, length, wait)
		if err != nil || ok {
			return took, ok, err
		}
	}
	return 0, false, nil
}

// once sends one echo request of the given total length, and waits for its reply. It returns the round-trip time, and
// whether the reply arrived. A packet that is too large to send counts as unanswered.
func (e *echo) once(ctx context.Context, length int, wait time.Duration) (time.Duration, bool, error) {
	ipHeader := ipv4.HeaderLen
	requestType := icmp.Type(ipv4.ICMPTypeEcho)
	if e.to.Is6() {
		ipHeader = ipv6.HeaderLen
		requestType = ipv6.ICMPTypeEchoRequest
	}

	const icmpHeader = 8
	e.seq++
	m := icmp.Message{Type: requestType, Body: &icmp.Echo{ID: int(e.id), Seq: int(e.seq),
		Data: make([]byte, length-ipHeader-icmpHeader)}}
	request, err := m.Marshal(nil) // the kernel computes the ICMPv6 checksum
	if err != nil {
		return 0, false, err
	}

	start := time.Now()
	if err := e.c.SetDeadline(start.Add(wait)); err != nil {
		return 0, false, err
	}
	// Check ctx after SetDeadline, which may have overwritten the past deadline that a cancellation sets.
	if ctx.Err() != nil {
		return 0, false, ctx.Err()
	}

	if _, err := e.c.WriteTo(request, &net.IPAddr{IP: e.to.AsSlice()}); errors.Is(err, unix.EMSGSIZE) {
		return 0, false, nil
	} else if err != nil {
		return 0, false, err
	}

	buffer := make([]byte, 1<<16)
	for {
		n, from, err := e.c.ReadFrom(buffer)
		switch {
		case ctx.Err() != nil:
			return 0, false, ctx.Err()
		case errors.Is(err, os.ErrDeadlineExceeded):
			return 0, false, nil
		case err != nil:
			return 0, false, err
		}
		if a, ok := from.(*net.IPAddr); ok && e.isReply(a.IP, buffer[:n]) {
			return time.Since(start), true, nil
		}
	}
}

// isReply reports whether a received message is the reply to the last request.
func (e *echo) isReply(from net.IP, b []byte) bool {
	reply := byte(ipv4.ICMPTypeEchoReply)
	if e.to.Is6() {
		reply = byte(ipv6.ICMPTypeEchoReply)
	}
	return slices.Equal(from.To16(), net.IP(e.to.AsSlice()).To16()) && len(b) >= 8 && b[0] == reply &&
		binary.BigEndian.Uint16(b[4:]) == e.id && binary.BigEndian.Uint16(b[6:]) == e.seq
}
