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

// keysAtOnce is the number of keys per request.
const keysAtOnce = 5000

// Keys iterates in order over a member's keys with a prefix, at a single revision. It works without quorum. An error
// ends the iteration.
func Keys(ctx context.Context, config *tls.Config, member, prefix string) iter.Seq2[Key, error] {
	return func(yield func(Key, error) bool) {
		end := []byte(prefix)
		end[len(end)-1]++
		from := []byte(prefix)
		at := int64(0)
		going := true
		err := withConnection(config, member, func(c *grpc.ClientConn) error {
			for going {
				page, err := call(ctx, pb.NewKVClient(c).Range, &pb.RangeRequest{Key: from, RangeEnd: end,
					KeysOnly: true, Serializable: true, Limit: keysAtOnce, Revision: at})
				if err != nil {
					return err
				}
				if at == 0 {
					at = page.Header.Revision
				}

				for _, kv := range page.Kvs {
					going = yield(Key{string(kv.Key), kv.ModRevision}, nil)
					if !going {
						return nil
					}
					from = append(kv.Key, 0)
				}
				going = page.More
			}
			return nil
		})
		if err != nil {
			yield(Key{}, err)
		}
	}
}
