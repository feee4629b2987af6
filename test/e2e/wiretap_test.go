package e2e

import (
	"bytes"
	"net"
	"os"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// wiretap counts the frames on a link, in both directions, that contain a text.
type wiretap struct {
	socket  int
	matches atomic.Int64
}

// startWiretap captures on an interface of a network namespace until the test ends.
func startWiretap(t *testing.T, namespace, link, text string) *wiretap {
	t.Helper()
	c := &wiretap{socket: openSocketIn(t, namespace, func() (int, error) {
		device, err := net.InterfaceByName(link)
		if err != nil {
			return 0, err
		}
		socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		if err != nil {
			return 0, err
		}
		return socket, unix.Bind(socket, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: device.Index})
	})}
	noError(t, unix.SetsockoptInt(c.socket, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 256<<20))

	frames := os.NewFile(uintptr(c.socket), link)
	done := make(chan struct{})
	go func() {
		defer close(done)
		frame := make([]byte, 1<<17) // before segmentation, a frame can have 64 KiB
		for {
			n, err := frames.Read(frame)
			if err != nil {
				return
			}
			if bytes.Contains(frame[:n], []byte(text)) {
				c.matches.Add(1)
			}
		}
	}()
	t.Cleanup(func() {
		_ = frames.Close()
		<-done
	})
	return c
}

// take returns the number of matching frames since the last call. It fails if the capture has missed any frame.
func (c *wiretap) take(t *testing.T) int64 {
	t.Helper()
	statistics, err := unix.GetsockoptTpacketStats(c.socket, unix.SOL_PACKET, unix.PACKET_STATISTICS)
	noError(t, err)
	if statistics.Drops > 0 {
		t.Fatalf("the capture missed %d of %d frames", statistics.Drops, statistics.Packets)
	}
	return c.matches.Swap(0)
}
