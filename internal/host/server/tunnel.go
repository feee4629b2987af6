package server

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Tunnel forwards a connection from the workstation to a loopback address on the host, such as a temporary API server.
func (a *server) Tunnel(s grpc.ServerStream) error {
	m, _ := metadata.FromIncomingContext(s.Context())
	at := m.Get(protocol.AddressKey)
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
	protocol.Carry(s, c, nil)
	return nil
}
