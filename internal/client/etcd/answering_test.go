package etcd_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"maps"
	"math/big"
	"net"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// stubMember is a gRPC server that returns the responses that a test sets.
type stubMember struct {
	pb.UnimplementedClusterServer
	pb.UnimplementedKVServer
	pb.UnimplementedMaintenanceServer
	status  *pb.StatusResponse
	members []*pb.Member
	stored  int64
	asked   []*pb.RangeRequest
	refuses map[string]error // errors by key or by kind of request
	// written holds a key's values by revision, forgotten is the compacted revision, and hashed lists the revisions
	// whose hashes were requested.
	written   map[int64]string
	forgotten int64
	hashed    []int64
}

func (a *stubMember) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return a.status, a.refuses["status"]
}

func (a *stubMember) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Members: a.members}, a.refuses["members"]
}

func (a *stubMember) Range(_ context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	a.asked = append(a.asked, r)
	if a.written != nil {
		return a.history(r.Revision)
	}
	return &pb.RangeResponse{Header: a.status.Header, Count: a.stored}, a.refuses[string(r.Key)]
}

func (a *stubMember) history(at int64) (*pb.RangeResponse, error) {
	if at != 0 && at < a.forgotten {
		return nil, rpctypes.ErrGRPCCompacted
	}

	reply := &pb.RangeResponse{Header: a.status.Header}
	version := int64(0)
	for _, revision := range slices.Sorted(maps.Keys(a.written)) {
		version++
		if at == 0 || revision <= at {
			reply.Kvs = []*mvccpb.KeyValue{{Value: []byte(a.written[revision]), ModRevision: revision,
				Version: version}}
		}
	}
	return reply, nil
}

func (a *stubMember) HashKV(_ context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	a.hashed = append(a.hashed, r.Revision)
	return &pb.HashKVResponse{Header: a.status.Header, Hash: 7, CompactRevision: 20}, a.refuses["hash"]
}

// serve starts the member, and returns its URL, client credentials and a function that stops it.
func (a *stubMember) serve(t *testing.T) (at string, config *tls.Config, stop func()) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	template := x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "etcd"},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().Add(time.Hour),
		IsCA:     true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}

	raw, err := x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(raw)
	if err != nil {
		t.Fatal(err)
	}

	pool := x509.NewCertPool()
	pool.AddCert(certificate)
	pair := tls.Certificate{Certificate: [][]byte{raw}, PrivateKey: key}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{pair},
		ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS12})))
	pb.RegisterClusterServer(server, a)
	pb.RegisterKVServer(server, a)
	pb.RegisterMaintenanceServer(server, a)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return "https://" + listener.Addr().String(), &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair},
		MinVersion: tls.VersionTLS12}, server.Stop
}
