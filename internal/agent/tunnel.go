package agent

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// addressKey is that of the metadata of a tunnel: where it leads to.
const addressKey = "address"

// messages are what both ends of a tunnel have in common.
type messages interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

// tunnel leads a connection of the client's workstation to a program on the machine's loopback, such as an API server
// that is there for a while.
func (a *agent) tunnel(s grpc.ServerStream) error {
	m, _ := metadata.FromIncomingContext(s.Context())
	at := m.Get(addressKey)
	if len(at) != 1 {
		return status.Error(codes.InvalidArgument, "where the tunnel leads to is missing")
	}
	host, _, err := net.SplitHostPort(at[0])
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
		return status.Errorf(codes.InvalidArgument, "%s is not on loopback", at[0])
	}
	var d net.Dialer
	c, err := d.DialContext(s.Context(), "tcp", at[0])
	if err != nil {
		return explainError(err)
	}
	defer context.AfterFunc(s.Context(), func() { _ = c.Close() })()
	carry(s, c, nil)
	return nil
}

// Tunnel leads a connection to an address on the machine's loopback, until either ends. It closes it.
func (c *Client) Tunnel(ctx context.Context, address string, from net.Conn) error {
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(ctx, addressKey, address))
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = from.Close() })()
	s, err := c.grpc.NewStream(ctx, &grpc.StreamDesc{StreamName: "Tunnel", ServerStreams: true, ClientStreams: true},
		"/"+service+"/Tunnel")
	if err != nil {
		return errors.Join(c.explain(err), from.Close())
	}
	carry(s, from, s.CloseSend)
	return nil
}

// carry copies both ways until both are at their end, or one fails. It closes the connection.
func carry(s messages, c net.Conn, sent func() error) {
	var up sync.WaitGroup
	up.Go(func() {
		pool := mem.DefaultBufferPool()
		for {
			piece := pool.Get(pieceSize)
			n, err := c.Read(*piece)
			*piece = (*piece)[:n]
			if n > 0 && s.SendMsg(&chunk{data: piece, pool: pool}) != nil {
				return
			}
			if err != nil {
				if sent != nil {
					_ = sent()
				}
				return
			}
		}
	})
	for {
		var piece chunk
		if s.RecvMsg(&piece) != nil || piece.failed != "" {
			break
		}
		_, err := io.Copy(c, piece.received)
		if errors.Join(err, piece.received.Close()) != nil {
			break
		}
	}
	_ = c.Close()
	up.Wait()
}
