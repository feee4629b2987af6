package etcd

import (
	"context"
	"crypto/tls"
	"math"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// valuesAtOnce is the number of values per request. Each may be up to 1.5 MiB.
const valuesAtOnce = 64

// Values passes the keys with a prefix and their values to each, in order, until it returns false. The reads are
// linearizable but may span several revisions: every value is at least as recent as the call.
func Values(ctx context.Context, config *tls.Config, member, prefix string,
	each func(key string, value []byte) bool) error {
	return withConnection(config, member, func(c *grpc.ClientConn) error {
		large := func(ctx context.Context, r *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
			return pb.NewKVClient(c).Range(ctx, r, grpc.MaxCallRecvMsgSize(math.MaxInt32))
		}
		from := []byte(prefix)
		upTo := func(end []byte) (more bool, err error) {
			page, err := read(ctx, large, &pb.RangeRequest{Key: from, RangeEnd: end})
			if err != nil {
				return false, err
			}
			for _, kv := range page.Kvs {
				if !each(string(kv.Key), kv.Value) {
					return false, nil
				}
			}
			from = end
			return true, nil
		}

		// For a request with a limit, etcd counts all the keys that follow, so split the range at known keys instead.
		// The subranges leave no gaps even if the key list is out of date.
		n := 0
		for key, err := range Keys(ctx, config, member, prefix) {
			if err != nil {
				return err
			}
			n++
			if n%valuesAtOnce == 0 {
				if more, err := upTo([]byte(key.Name)); !more {
					return err
				}
			}
		}

		end := []byte(prefix)
		end[len(end)-1]++
		_, err := upTo(end)
		return err
	})
}
