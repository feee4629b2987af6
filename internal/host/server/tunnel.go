package server

import (
	"context"
	"net"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Tunnel forwards a connection from the workstation to an address of this host, such as that of an API server.
func (a *server) Tunnel(s grpc.ServerStream) error {
	header, _ := metadata.FromIncomingContext(s.Context())
	targets := header.Get(protocol.AddressKey)
	if len(targets) != 1 {
		return status.Error(codes.InvalidArgument, "the tunnel has no target address")
	}
	hostAddresses, _ := net.InterfaceAddrs() // after an error, only loopback is allowed
	if !isLocal(targets[0], hostAddresses) {
		return status.Errorf(codes.InvalidArgument, "%s is not an address of this host", targets[0])
	}

	var d net.Dialer
	conn, err := d.DialContext(s.Context(), "tcp", targets[0])
	if err != nil {
		return explainError(err)
	}
	defer context.AfterFunc(s.Context(), func() { _ = conn.Close() })()

	// A gRPC server cannot close only its own direction, so a last chunk tells the client that the target has closed.
	protocol.Carry(s, conn, func() error { return s.SendMsg(&protocol.Chunk{Failed: "the connection was closed"}) })
	return nil
}

// isLocal reports whether the IP address in target ("IP:port") is a loopback address or one of own.
func isLocal(target string, own []net.Addr) bool {
	host, _, err := net.SplitHostPort(target)
	ip := net.ParseIP(host)
	return err == nil && (ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	}))
}
