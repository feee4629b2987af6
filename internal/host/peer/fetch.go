package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// dialTime is the cost of a firewall that drops packets. It allows for one lost packet, which Linux resends after a
// second.
const dialTime = 2 * time.Second

// Fetch copies a blob from another agent into the cache.
func (c *Cache) Fetch(ctx context.Context, r protocol.FetchRequest) protocol.CacheReply {
	config, err := tlsConfig(r.Key)
	if err != nil {
		return protocol.CacheReply{Fault: protocol.NotStored, Message: err.Error()}
	}

	raw, err := (&net.Dialer{Timeout: dialTime}).DialContext(ctx, "tcp", r.From.String())
	if err != nil {
		return protocol.CacheReply{Fault: protocol.Unreachable, Message: err.Error()}
	}
	defer func() { _ = raw.Close() }()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()

	conn := tls.Client(raw, config)
	_ = conn.SetDeadline(time.Now().Add(r.Window)) // if this fails, so does the write
	// The request is just the digest. This first write also makes the TLS handshake.
	if _, err := io.WriteString(conn, r.Blob.Digest); err != nil {
		return protocol.CacheReply{Fault: protocol.Unreachable, Message: "TLS handshake: " + err.Error()}
	}
	return c.Add(r.Blob, &pacedReader{conn: conn, minBytes: r.MinBytes, window: r.Window})
}

// pacedReader fails unless each minBytes arrive within a window. A timeout for each read would let a source hold the
// receiver forever by sending one byte at a time.
type pacedReader struct {
	conn     net.Conn
	minBytes int64
	window   time.Duration
	due      int64 // bytes that must still arrive before the current deadline
}

func (p *pacedReader) Read(b []byte) (int, error) {
	if p.due <= 0 {
		p.due = p.minBytes
		_ = p.conn.SetReadDeadline(time.Now().Add(p.window)) // if this fails, so does the read
	}
	n, err := p.conn.Read(b)
	p.due -= int64(n)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("less than %s arrived in %s", units.BytesSize(float64(p.minBytes)), p.window)
	}
	return n, err
}
