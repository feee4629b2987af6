package measure

import (
	"encoding/binary"
	"net/netip"
	"os"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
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

// lastICMPError returns the last ICMP error in a socket's error queue, or the zero value if there is none.
func lastICMPError(socket *os.File) icmpError {
	var last icmpError
	for _, message := range readErrorQueue(socket) {
		if parsed, ok := parseICMPError(message.Data); ok {
			last = parsed
		}
	}
	return last
}

// readErrorQueue returns the control messages of one entry in a socket's error queue. It does not wait, and returns nil
// if the queue is empty or cannot be read.
func readErrorQueue(socket *os.File) []unix.SocketControlMessage {
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil
	}

	var messages []unix.SocketControlMessage
	_ = raw.Control(func(fd uintptr) {
		packet := make([]byte, 64)
		control := make([]byte, 512)
		_, n, _, _, err := unix.Recvmsg(int(fd), packet, control, unix.MSG_ERRQUEUE|unix.MSG_DONTWAIT)
		if err != nil {
			return
		}
		if parsed, err := unix.ParseSocketControlMessage(control[:n]); err == nil {
			messages = parsed
		}
	})
	return messages
}

// The size of struct sock_extended_err, and the offsets of its fields.
const (
	extendedErrSize   = 16
	extendedErrOrigin = 4
	extendedErrType   = 5
	extendedErrCode   = 6
)

// parseICMPError parses a control message, and reports whether it describes an ICMP error. The kernel provides a struct
// sock_extended_err followed by the sender's address (ip(7), IP_RECVERR).
func parseICMPError(data []byte) (icmpError, bool) {
	if len(data) < extendedErrSize {
		return icmpError{}, false
	}
	origin := data[extendedErrOrigin]
	code := data[extendedErrCode]
	sender := data[extendedErrSize:]

	// The sender is a struct sockaddr_in or sockaddr_in6, whose address starts at byte 4 or 8.
	switch {
	case origin == unix.SO_EE_ORIGIN_ICMP && len(sender) >= 8 && binary.NativeEndian.Uint16(sender) == unix.AF_INET:
		unreachable := data[extendedErrType] == uint8(ipv4.ICMPTypeDestinationUnreachable)
		return icmpError{from: netip.AddrFrom4([4]byte(sender[4:8])), rejects: unreachable && rejects4[code]}, true
	case origin == unix.SO_EE_ORIGIN_ICMP6 && len(sender) >= 24 && binary.NativeEndian.Uint16(sender) == unix.AF_INET6:
		unreachable := data[extendedErrType] == uint8(ipv6.ICMPTypeDestinationUnreachable)
		return icmpError{from: netip.AddrFrom16([16]byte(sender[8:24])), rejects: unreachable && rejects6[code]}, true
	}
	return icmpError{}, false
}
