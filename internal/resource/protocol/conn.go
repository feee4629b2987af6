package protocol

import (
	"io"
	"net"
	"sync"
	"time"
)

// Conn adapts a stream to the net.Conn that gRPC needs.
type Conn struct {
	io.ReadWriteCloser
	end func()
}

// NewConn returns a connection that takes ownership of s. It calls closed once, when a read fails or Close is called.
func NewConn(s io.ReadWriteCloser, closed func()) *Conn {
	return &Conn{ReadWriteCloser: s, end: sync.OnceFunc(closed)}
}

func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.ReadWriteCloser.Read(p)
	if err != nil {
		c.end()
	}
	return n, err
}

func (c *Conn) Close() error {
	c.end()
	return c.ReadWriteCloser.Close()
}

func (c *Conn) LocalAddr() net.Addr { return StreamAddr{} }

func (c *Conn) RemoteAddr() net.Addr { return StreamAddr{} }

func (c *Conn) SetDeadline(time.Time) error { return nil }

func (c *Conn) SetReadDeadline(time.Time) error { return nil }

func (c *Conn) SetWriteDeadline(time.Time) error { return nil }

type StreamAddr struct{}

func (StreamAddr) Network() string { return "stream" }

func (StreamAddr) String() string { return "stream" }
