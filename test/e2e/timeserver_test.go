package e2e

import (
	"net/netip"
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// chronyc is a shell glob for the chronyc binary in the host image.
const chronyc = "/opt/kubewright/images/chrony-*/host/bin/chronyc"

// serveTime runs an NTP server at an address in a network namespace.
func serveTime(t *testing.T, namespace, address string, now func() time.Time) {
	t.Helper()
	socket := openSocketIn(t, namespace, func() (int, error) {
		socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return 0, err
		}
		return socket, unix.Bind(socket, &unix.SockaddrInet4{Port: 123, Addr: netip.MustParseAddr(address).As4()})
	})

	done := make(chan struct{})
	go func() {
		defer close(done)
		packet := make([]byte, 256)
		for {
			n, from, err := unix.Recvfrom(socket, packet, 0)
			if err != nil || n == 0 {
				return // the socket was shut down
			}
			if n >= 48 {
				_ = unix.Sendto(socket, timeAnswer(packet[:48], now), 0, from) // the client retries if this fails
			}
		}
	}()
	t.Cleanup(func() {
		_ = unix.Shutdown(socket, unix.SHUT_RDWR) // fails with ENOTCONN, but still wakes the reader
		<-done
		_ = unix.Close(socket)
	})
}

// timeAnswer returns a stratum 1 server's response to an NTP request (RFC 5905, section 7.3).
func timeAnswer(question []byte, now func() time.Time) []byte {
	stamp := func() (b [8]byte) {
		t := now()
		seconds := uint64(t.Unix() + 2208988800) // since 1900
		v := seconds<<32 | uint64(t.Nanosecond())<<32/1e9
		for i := range b {
			b[i] = byte(v >> (56 - 8*i))
		}
		return b
	}

	received := stamp()
	a := make([]byte, 48)
	a[0] = question[0]&0o70 | 4 // the request's version; server mode

	// stratum 1; the request's poll interval; 1 µs precision
	a[1] = 1
	a[2] = question[2]
	a[3] = 0xec
	copy(a[12:], "TEST")          // reference ID
	copy(a[16:], received[:])     // reference timestamp
	copy(a[24:], question[40:48]) // origin timestamp
	copy(a[32:], received[:])     // receive timestamp
	sent := stamp()
	copy(a[40:], sent[:])
	return a
}

// openSocketIn calls open in a network namespace, and returns its socket.
func openSocketIn(t *testing.T, namespace string, open func() (int, error)) (socket int) {
	t.Helper()
	opened := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits instead of being reused
		opened <- func() error {
			netns, err := os.Open(namespace)
			if err != nil {
				return err
			}
			defer func() { _ = netns.Close() }()
			if err := unix.Setns(int(netns.Fd()), unix.CLONE_NEWNET); err != nil {
				return err
			}
			socket, err = open()
			return err
		}()
	}()
	noError(t, <-opened)
	return socket
}
