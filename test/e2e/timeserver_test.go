package e2e

import (
	"net/netip"
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// chronyc is that of the host image, for a shell.
const chronyc = "/opt/kubewright/images/chrony-*/host/bin/chronyc"

// serveTime answers whoever asks for the time at an address in a network namespace.
func serveTime(t *testing.T, namespace, address string, now func() time.Time) {
	t.Helper()
	opened := make(chan error)
	var socket int
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends, and with it its being elsewhere
		opened <- func() error {
			netns, err := os.Open(namespace)
			if err != nil {
				return err
			}
			defer func() { _ = netns.Close() }()
			if err := unix.Setns(int(netns.Fd()), unix.CLONE_NEWNET); err != nil {
				return err
			}
			if socket, err = unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0); err != nil {
				return err
			}
			return unix.Bind(socket, &unix.SockaddrInet4{Port: 123, Addr: netip.MustParseAddr(address).As4()})
		}()
	}()
	if err := <-opened; err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		packet := make([]byte, 256)
		for {
			n, from, err := unix.Recvfrom(socket, packet, 0)
			if err != nil || n == 0 {
				return // it was shut down
			}
			if n >= 48 {
				_ = unix.Sendto(socket, timeAnswer(packet[:48], now), 0, from) // who gets none asks again
			}
		}
	}()
	t.Cleanup(func() {
		_ = unix.Shutdown(socket, unix.SHUT_RDWR) // says that it is not connected, and wakes the reader all the same
		<-done
		_ = unix.Close(socket)
	})
}

// timeAnswer answers a question of NTP (RFC 5905, section 7.3) as a server that has an atomic clock.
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
	a[0] = question[0]&0o70 | 4             // the version asked in; a server's answer
	a[1], a[2], a[3] = 1, question[2], 0xec // stratum 1; its interval; it is good to a microsecond
	copy(a[12:], "TEST")                    // who it has the time from
	copy(a[16:], received[:])               // when its clock was set
	copy(a[24:], question[40:48])           // when the question left, as it says
	copy(a[32:], received[:])               // when it came
	sent := stamp()
	copy(a[40:], sent[:])
	return a
}
