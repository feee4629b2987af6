package agent

import (
	"context"
	"errors"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Tunnel forwards the connection from to a loopback address on the host, until either side closes. It closes from.
func (c *Client) Tunnel(ctx context.Context, address string, from net.Conn) error {
	ctx, cancel := context.WithCancel(metadata.AppendToOutgoingContext(ctx, protocol.AddressKey, address))
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = from.Close() })()
	s, err := c.grpc.NewStream(ctx, &grpc.StreamDesc{StreamName: "Tunnel", ServerStreams: true, ClientStreams: true},
		methodPath("Tunnel"))
	if err != nil {
		return errors.Join(c.explain(err), from.Close())
	}
	protocol.Carry(s, from, s.CloseSend)
	return nil
}
