package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Hash is the hash of a member's data at a revision. Hashes are comparable only between members that had compacted the
// same revision.
type Hash struct {
	Of        uint32
	Compacted int64
}

// ErrNoHash means that a member has no stored hash for a revision, for example because it restarted since.
var ErrNoHash = errors.New("the member has no stored hash for the revision")

// HashedRevision returns a revision for which members have stored hashes, or 0 if there is none yet. Members compute a
// hash at each compaction, which API servers trigger every 5 minutes, and keep the last ten (hashStorage in etcd's
// mvcc). API servers write the compacted revision to compactKey. The result is the previous value of that key, not
// the latest, because HashAt accepts only a revision that a later compaction has removed.
func HashedRevision(ctx context.Context, config *tls.Config, member string) (revision int64, err error) {
	err = withConnection(config, member, func(c *grpc.ClientConn) error {
		readCompactKey := func(at int64) (*pb.RangeResponse, error) {
			return read(ctx, pb.NewKVClient(c).Range, &pb.RangeRequest{Key: []byte(compactKey), Revision: at})
		}
		// Revision 0 reads the latest value. A key at version 1 was written only once, so it has no previous value.
		latest, err := readCompactKey(0)
		if err != nil || len(latest.Kvs) == 0 || latest.Kvs[0].Version == 1 {
			return err
		}
		previous, err := readCompactKey(latest.Kvs[0].ModRevision - 1)
		if err != nil || len(previous.Kvs) == 0 {
			return err
		}
		revision, err = strconv.ParseInt(string(previous.Kvs[0].Value), 10, 64)
		return err
	})
	return revision, err
}

// HashAt returns a member's stored hash for a revision. To compute a missing hash, a member would read its whole
// database and serve no requests meanwhile (42 s for 2 GB). HashAt therefore requests only revisions that are already
// compacted, whose hash can no longer be computed.
func HashAt(ctx context.Context, config *tls.Config, member string, revision int64) (h Hash, err error) {
	err = withConnection(config, member, func(c *grpc.ClientConn) error {
		// This read only tests whether the revision is compacted.
		_, err := call(ctx, pb.NewKVClient(c).Range, &pb.RangeRequest{Key: []byte(compactKey), Revision: revision,
			Serializable: true})
		if err == nil {
			return ErrNoHash // the revision is not compacted yet
		}
		if !errors.Is(err, errCompacted) {
			return err
		}

		response, err := call(ctx, pb.NewMaintenanceClient(c).HashKV, &pb.HashKVRequest{Revision: revision})
		if errors.Is(err, errCompacted) {
			return ErrNoHash // not stored, and too old to compute
		}
		if err == nil {
			h = Hash{Of: response.Hash, Compacted: response.CompactRevision}
		}
		return err
	})
	return h, err
}
