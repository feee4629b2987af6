package server

import (
	"net"
	"sync"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// listener is a net.Listener that accepts a single connection and then blocks until it is closed.
type listener struct {
	conns  chan net.Conn
	once   sync.Once
	closed chan struct{}
}

func listen(c net.Conn) *listener {
	l := &listener{conns: make(chan net.Conn, 1), closed: make(chan struct{})}
	l.conns <- c
	return l
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return protocol.StreamAddr{} }
