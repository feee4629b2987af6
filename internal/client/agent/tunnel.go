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

// addressKey is the metadata key that carries a tunnel's target address.
const addressKey = "address"

// messages is the part of a gRPC stream that the client and server ends of a tunnel share.
type messages interface {
	SendMsg(m any) error
	RecvMsg(m any) error
}

// tunnel forwards a connection from the workstation to a loopback address on the host, such as a temporary API server.
func (a *agent) tunnel(s grpc.ServerStream) error {
	m, _ := metadata.FromIncomingContext(s.Context())
	at := m.Get(addressKey)
	if len(at) != 1 {
		return status.Error(codes.InvalidArgument, "the tunnel has no target address")
	}
	host, _, err := net.SplitHostPort(at[0])
	if ip := net.ParseIP(host); err != nil || ip == nil || !ip.IsLoopback() {
		return status.Errorf(codes.InvalidArgument, "%s is not a loopback address", at[0])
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

// Tunnel forwards the connection from to a loopback address on the host, until either side closes. It closes from.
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

// carry copies data in both directions until both have ended or one fails. It closes c.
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
