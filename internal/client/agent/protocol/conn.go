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
	once   sync.Once
	Closed chan struct{} // closed when a read fails or Close is called
}

// NewConn returns a connection that takes ownership of s.
func NewConn(s io.ReadWriteCloser) *Conn {
	return &Conn{ReadWriteCloser: s, Closed: make(chan struct{})}
}

func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.ReadWriteCloser.Read(p)
	if err != nil {
		c.end()
	}
	return n, err
}

func (c *Conn) end() { c.once.Do(func() { close(c.Closed) }) }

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
