package peer

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// A connection carries one request, which is a digest. The response is the blob's content, or nothing if the blob is
// not cached.
const requestSize = len("sha256:") + 64

const (
	// maxConnections limits the connections that are served at once, including those that are not authenticated yet.
	maxConnections = 64
	// requestTime limits the handshake and the request.
	requestTime = 10 * time.Second
	// writeTime limits each write of the response.
	writeTime = 30 * time.Second
)

// Source opens a blob by its digest.
type Source func(digest string) (io.Reader, error)

// Serve sends blobs to the agents that have the key, until ctx is done or the listener fails. It closes the listener
// and all connections before it returns.
func Serve(ctx context.Context, l net.Listener, key protocol.PeerKey, open Source) error {
	defer func() { _ = l.Close() }()

	config, err := tlsConfig(key)
	if err != nil {
		return err
	}
	var connections sync.WaitGroup
	defer connections.Wait()
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()

	slots := make(chan struct{}, maxConnections)
	for {
		slots <- struct{}{} // when ctx is done, the connections close and free their slots
		c, err := l.Accept()
		if err != nil {
			return err
		}
		connections.Go(func() {
			defer func() { <-slots }()
			defer context.AfterFunc(ctx, func() { _ = c.Close() })()
			respond(tls.Server(c, config), open)
		})
	}
}

// respond answers the request on a connection and closes it. The receiver detects and reports any failure.
func respond(c *tls.Conn, open Source) {
	defer func() { _ = c.Close() }()
	request := make([]byte, requestSize)
	_ = c.SetDeadline(time.Now().Add(requestTime))
	if _, err := io.ReadFull(c, request); err != nil {
		return
	}
	if blob, err := open(string(request)); err == nil {
		_, _ = io.CopyBuffer(timedWriter{c}, blob, make([]byte, copyBuffer))
	}
}

// timedWriter fails a write that takes longer than writeTime.
type timedWriter struct{ conn net.Conn }

func (w timedWriter) Write(b []byte) (int, error) {
	_ = w.conn.SetWriteDeadline(time.Now().Add(writeTime)) // if this fails, so does the write
	return w.conn.Write(b)
}
