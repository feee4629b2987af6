package etcd_test

import (
	"errors"
	"slices"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

// TestHash checks that a member is never made to compute a hash, which would block all its requests.
func TestHash(t *testing.T) {
	member := &stubMember{status: &pb.StatusResponse{Header: &pb.ResponseHeader{}}, written: map[int64]string{}}
	at, config, _ := member.serve(t)
	for _, now := range []struct {
		revision int64
		value    string // the revision that is compacted at that point
		hashed   int64
	}{{30, "0", 0}, {60, "20", 0}, {90, "50", 20}, {120, "80", 50}} {
		member.written[now.revision] = now.value
		if got, err := etcd.HashedRevision(t.Context(), config.Clone(), at); err != nil || got != now.hashed {
			t.Errorf("at revision %d: hashed revision = %d, %v; want %d", now.revision, got, err, now.hashed)
		}
	}

	member.forgotten = 50 // the member has not compacted this revision yet
	if _, err := etcd.HashAt(t.Context(), config.Clone(), at, 50); !errors.Is(err, etcd.ErrNoHash) ||
		len(member.hashed) > 0 {
		t.Errorf("hashes of %v were requested before compaction, %v", member.hashed, err)
	}
	member.forgotten = 80
	if got, err := etcd.HashAt(t.Context(), config.Clone(), at, 50); err != nil ||
		got != (etcd.Hash{Of: 7, Compacted: 20}) || !slices.Equal(member.hashed, []int64{50}) {
		t.Errorf("got %+v, %v; requested revisions %v", got, err, member.hashed)
	}

	member.refuses = map[string]error{"hash": rpctypes.ErrGRPCCompacted}
	if _, err := etcd.HashAt(t.Context(), config.Clone(), at, 50); !errors.Is(err, etcd.ErrNoHash) {
		t.Errorf("restarted member: got %v, want ErrNoHash", err)
	}
}
