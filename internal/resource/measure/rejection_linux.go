package measure

import (
	"encoding/binary"
	"net/netip"
	"os"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

// icmpError describes an ICMP error that reports a packet as undeliverable.
type icmpError struct {
	from netip.Addr // the sender; invalid if no ICMP error was received
	// rejects is true if the packet was prohibited, and false if there was no route.
	rejects bool
}

// The "destination unreachable" codes with which firewalls reject packets (RFC 792, 1122, 1812 and 4443).
var (
	rejects4 = map[uint8]bool{3: true, 9: true, 10: true, 13: true}
	rejects6 = map[uint8]bool{1: true, 4: true, 5: true, 6: true}
)

// rejection returns the last ICMP error in a socket's error queue. The kernel provides a struct sock_extended_err
// followed by the sender's address (ip(7), IP_RECVERR).
func rejection(s *os.File) (e icmpError) {
	raw, err := s.SyscallConn()
	if err != nil {
		return e
	}

	_ = raw.Control(func(fd uintptr) {
		packet := make([]byte, 64)
		about := make([]byte, 512)
		_, n, _, _, err := unix.Recvmsg(int(fd), packet, about, unix.MSG_ERRQUEUE|unix.MSG_DONTWAIT)
		if err != nil {
			return
		}
		messages, err := unix.ParseSocketControlMessage(about[:n])
		if err != nil {
			return
		}

		for _, m := range messages {
			const extended, origin, kind, code = 16, 4, 5, 6 // struct size, then field offsets
			if len(m.Data) < extended {
				continue
			}
			from := m.Data[extended:]
			switch m.Data[origin] {
			case unix.SO_EE_ORIGIN_ICMP:
				if len(from) >= 8 && binary.NativeEndian.Uint16(from) == unix.AF_INET {
					unreachable := m.Data[kind] == uint8(ipv4.ICMPTypeDestinationUnreachable)
					e = icmpError{netip.AddrFrom4([4]byte(from[4:8])), unreachable && rejects4[m.Data[code]]}
				}
			case unix.SO_EE_ORIGIN_ICMP6:
				if len(from) >= 24 && binary.NativeEndian.Uint16(from) == unix.AF_INET6 {
					e = icmpError{netip.AddrFrom16([16]byte(from[8:24])), m.Data[kind] == 1 && rejects6[m.Data[code]]}
				}
			}
		}
	})
	return e
}
