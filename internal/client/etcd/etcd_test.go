package etcd_test

import (
	"reflect"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

func TestAsk(t *testing.T) {
	const cp1 = 0x8e9e05c52164694d
	members := []etcd.Member{{ID: "8e9e05c52164694d", Name: "cp1", PeerURLs: []string{"https://10.0.0.11:2380"},
		ClientURLs: []string{"https://10.0.0.11:2379"}}, {ID: "ff", Learner: true}}
	healthy := etcd.Status{ID: "8e9e05c52164694d", Version: "3.7.3", Leader: "8e9e05c52164694d", Size: 20480,
		Quota: 8589934592, Members: members}
	for _, c := range []struct {
		name   string
		says   func(a *stubMember)
		change func(s *etcd.Status)
		fails  string
	}{
		{"healthy", func(*stubMember) {}, func(*etcd.Status) {}, ""},
		{"alarms", func(a *stubMember) {
			a.status.Errors = []string{"memberID:1 alarm:NOSPACE ", "memberID:2 alarm:NOSPACE "}
		}, func(s *etcd.Status) { s.Alarms = []string{"NOSPACE"} }, ""},
		{"alone", func(a *stubMember) {
			a.status.Leader = 0
			a.status.Errors = []string{"etcdserver: no leader"}
			a.refuses = map[string]error{"health": rpctypes.ErrGRPCNoLeader}
		}, func(s *etcd.Status) { s.Leader, s.Unhealthy = "", "no leader" }, ""},
		{"learner", func(a *stubMember) {
			a.status.IsLearner = true
			a.refuses = map[string]error{"members": rpctypes.ErrGRPCNotSupportedForLearner,
				"health": rpctypes.ErrGRPCNotSupportedForLearner}
		}, func(s *etcd.Status) { s.Learner, s.Members = true, nil }, ""},
		{"refuses", func(a *stubMember) { a.refuses = map[string]error{"status": rpctypes.ErrGRPCStopped} }, nil,
			"server stopped"},
		{"member list fails", func(a *stubMember) { a.refuses = map[string]error{"members": rpctypes.ErrGRPCStopped} },
			nil, "server stopped"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel() // one case waits for an election that never ends
			member := &stubMember{
				status: &pb.StatusResponse{Header: &pb.ResponseHeader{MemberId: cp1}, Version: "3.7.3", DbSize: 20480,
					DbSizeQuota: 8 << 30, Leader: cp1},
				members: []*pb.Member{{ID: cp1, Name: "cp1", PeerURLs: []string{"https://10.0.0.11:2380"},
					ClientURLs: []string{"https://10.0.0.11:2379"}}, {ID: 255, IsLearner: true}},
			}

			c.says(member)
			at, config, _ := member.serve(t)
			got, err := etcd.GetStatus(t.Context(), config, at)
			if c.fails != "" {
				if err == nil || err.Error() != c.fails || !reflect.DeepEqual(got, etcd.Status{}) {
					t.Errorf("GetStatus() = %+v, %v; want an empty status and the error %q", got, err, c.fails)
				}
				return
			}

			want := healthy
			c.change(&want)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, %v; want %+v", got, err, want)
			}
		})
	}
}

func TestAskNobody(t *testing.T) {
	at, config, stop := (&stubMember{}).serve(t)
	stop()
	if _, err := etcd.GetStatus(t.Context(), config, at); err == nil ||
		!strings.HasSuffix(err.Error(), "connection refused") || strings.Contains(err.Error(), "desc") {
		t.Errorf("GetStatus() of a stopped member = %v; want \"connection refused\" without gRPC's wrapping", err)
	}
}
