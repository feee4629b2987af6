package etcd

import (
	"context"
	"crypto/tls"
	"iter"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Key is the name of a key and the revision of its last modification.
type Key struct {
	Name     string
	Revision int64
}

// keysAtOnce is the number of keys per request. A member may load their values too, each of up to 1.5 MiB, although it
// sends none.
const keysAtOnce = 100

// Keys iterates in order over a member's keys with a prefix, at a single revision. It works without quorum. An error
// ends the iteration.
func Keys(ctx context.Context, config *tls.Config, member, prefix string) iter.Seq2[Key, error] {
	return func(yield func(Key, error) bool) {
		err := withConnection(config, member, func(c *grpc.ClientConn) error {
			return visitKeys(ctx, pb.NewKVClient(c), prefix, func(key Key) bool { return yield(key, nil) })
		})
		if err != nil {
			yield(Key{}, err)
		}
	}
}

// visitKeys passes the keys with a prefix to visit, until it returns false. All pages have the revision of the first.
func visitKeys(ctx context.Context, client pb.KVClient, prefix string, visit func(Key) bool) error {
	from := []byte(prefix)
	end := prefixEnd(prefix)
	var revision int64 // 0 selects the latest
	for {
		page, err := call(ctx, client.Range, &pb.RangeRequest{Key: from, RangeEnd: end,
			KeysOnly: true, Serializable: true, Limit: keysAtOnce, Revision: revision})
		if err != nil {
			return err
		}
		if revision == 0 {
			revision = page.Header.Revision
		}

		for _, kv := range page.Kvs {
			if !visit(Key{Name: string(kv.Key), Revision: kv.ModRevision}) {
				return nil
			}
			from = append(kv.Key, 0) // the smallest key after this one
		}
		if !page.More {
			return nil
		}
	}
}

// prefixEnd returns the end of the range of keys with a prefix, which must not be empty or end in 0xff.
func prefixEnd(prefix string) []byte {
	end := []byte(prefix)
	end[len(end)-1]++
	return end
}
