package measure

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"
)

// datagramCopies is the number of copies to send, so that a lost one is not mistaken for a firewall.
const datagramCopies = 3

// Datagrams tests a UDP port at its receiving end. A sender alone cannot tell a firewall from an unused port, because
// the ICMP errors about unused ports are often filtered. The zero value is ready to use.
type Datagrams struct {
	mu     sync.Mutex
	socket *net.UDPConn
}

// ListenUDP opens a port, on which the kernel queues datagrams until AwaitUDP is called.
func (d *Datagrams) ListenUDP(at netip.AddrPort) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.socket != nil {
		_ = d.socket.Close() // left by an unfinished test
	}
	d.socket, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	return err
}

// SendUDP sends a text to each address. It ignores errors: the receivers report what did not arrive.
func (*Datagrams) SendUDP(text string, to []netip.AddrPort) {
	for _, at := range slices.Repeat(to, datagramCopies) {
		if socket, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(at)); err == nil {
			_, _ = socket.Write([]byte(text))
			_ = socket.Close()
		}
	}
}

// AwaitUDP waits until each of the texts has arrived as a datagram on the port that ListenUDP opened, and returns those
// that have not arrived within the limit. It closes the port.
func (d *Datagrams) AwaitUDP(texts []string, limit time.Duration) (missing []string, err error) {
	d.mu.Lock()
	socket := d.socket
	d.socket = nil
	d.mu.Unlock()
	if socket == nil {
		return nil, errors.New("the UDP port was not opened")
	}
	defer func() { _ = socket.Close() }()

	missing = slices.Clone(texts)
	buffer := make([]byte, 512)
	// Read until all texts have arrived or a read fails, normally at the deadline.
	err = socket.SetDeadline(time.Now().Add(limit))
	for err == nil && len(missing) > 0 {
		var n int
		n, err = socket.Read(buffer)
		if err == nil {
			missing = slices.DeleteFunc(missing, func(text string) bool { return text == string(buffer[:n]) })
		}
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return missing, nil
	}
	return nil, err // err is nil if all texts have arrived
}
