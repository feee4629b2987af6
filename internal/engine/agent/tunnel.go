package agent

import (
	"context"
	"errors"
	"net"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Tunnel forwards the connection from to one of the host's addresses, until either side closes. It closes from.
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

// Forward listens on a free loopback port, and tunnels its connections to one of the host's addresses. It calls use
// with the local address, and closes the port and the tunnels when use returns.
func (c *Client) Forward(ctx context.Context, address string, use func(local string) error) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	var tunnels sync.WaitGroup
	tunnels.Go(func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return
			}
			// on error, the local client sees its connection close
			tunnels.Go(func() { _ = c.Tunnel(ctx, address, from) })
		}
	})

	err = errors.Join(use(listener.Addr().String()), listener.Close())
	cancel()
	tunnels.Wait()
	return err
}
