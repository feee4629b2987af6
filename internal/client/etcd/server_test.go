package etcd_test

import (
	"crypto/x509"
	"reflect"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

func TestAskServer(t *testing.T) {
	member := &stubMember{status: &pb.StatusResponse{
		Header: &pb.ResponseHeader{ClusterId: 0xc1, MemberId: 0xa1}, Version: "3.6.1", Leader: 0xa2, DbSize: 100,
		DbSizeQuota: 200, Errors: []string{"memberID:1 alarm:NOSPACE "},
	}, stored: 5}
	at, config, stop := member.serve(t)

	got := etcd.QueryServer(t.Context(), config.Clone(), at, "/registry")
	want := etcd.Server{URL: at, Cluster: "c1", ID: "a1", Leader: "a2", Version: "3.6.1", Size: 100, Quota: 200,
		Alarms: []string{"NOSPACE"}, Holds: 5}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v; want %+v", got, want)
	}
	if r := member.asked[0]; string(r.Key) != "/registry/" || string(r.RangeEnd) != "/registry0" || !r.CountOnly ||
		r.Serializable {
		t.Errorf("request = %v", r)
	}
	for key, want := range map[string]string{"/registry/": "permission denied",
		"compact_rev_key": "compact_rev_key: permission denied"} {
		member.refuses = map[string]error{key: status.Error(codes.PermissionDenied, "etcdserver: permission denied")}
		if got := etcd.QueryServer(t.Context(), config.Clone(), at, "/registry"); got.Unhealthy != want ||
			got.Cluster != "c1" {
			t.Errorf("without permission to read %s: got %+v", key, got)
		}
	}
	// A user with only an API server's permissions gets neither the size nor the alarms.
	member.refuses = map[string]error{"status": status.Error(codes.PermissionDenied, "etcdserver: permission denied")}
	got = etcd.QueryServer(t.Context(), config.Clone(), at, "/registry")
	want = etcd.Server{URL: at, Cluster: "c1", ID: "a1", Holds: 5}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("without the root role: got %+v; want %+v", got, want)
	}
	nobody := config.Clone()
	nobody.RootCAs = x509.NewCertPool()
	if got := etcd.QueryServer(t.Context(), nobody, at, "/registry"); !strings.HasPrefix(got.Unhealthy,
		"tls: failed to verify certificate") {
		t.Errorf("with an untrusted CA: got %+v", got)
	}
	stop()
	if got := etcd.QueryServer(t.Context(), config.Clone(), at, "/registry"); !strings.HasSuffix(got.Unhealthy,
		"connection refused") || strings.Contains(got.Unhealthy, "desc") {
		t.Errorf("stopped member: got %+v", got)
	}
}

func TestApart(t *testing.T) {
	for want, servers := range map[string][]etcd.Server{
		"":        {{URL: "a", Cluster: "1"}, {URL: "b"}, {URL: "c", Cluster: "1"}},
		"a c / b": {{URL: "a", Cluster: "1"}, {URL: "b", Cluster: "2"}, {URL: "c", Cluster: "1"}},
	} {
		var got []string
		for _, side := range etcd.DistinctClusters(servers) {
			got = append(got, strings.Join(side, " "))
		}
		if strings.Join(got, " / ") != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
}
