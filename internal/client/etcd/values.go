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
		values := valueReader{client: pb.NewKVClient(c), next: []byte(prefix), each: each}

		// Paging with a limit is slow, because etcd counts all the remaining keys for each page. Instead, list the
		// keys, and end a subrange after every valuesAtOnce of them. The subranges leave no gaps even if the list is
		// out of date.
		count := 0
		for key, err := range Keys(ctx, config, member, prefix) {
			if err != nil {
				return err
			}
			count++
			if count%valuesAtOnce != 0 {
				continue
			}
			if more, err := values.readUpTo(ctx, []byte(key.Name)); !more {
				return err
			}
		}

		// Read the keys after the last full subrange.
		_, err := values.readUpTo(ctx, prefixEnd(prefix))
		return err
	})
}

// valueReader reads adjacent ranges of keys, and passes their values to each.
type valueReader struct {
	client pb.KVClient
	next   []byte // start of the next range
	each   func(key string, value []byte) bool
}

// readUpTo reads the keys from r.next up to but excluding end, passes them with their values to r.each, and advances
// r.next. more is false after an error, or if r.each returned false.
func (r *valueReader) readUpTo(ctx context.Context, end []byte) (more bool, err error) {
	// The values of one range can exceed gRPC's default limit of 4 MiB for a response.
	rangeOfAnySize := func(ctx context.Context, req *pb.RangeRequest, _ ...grpc.CallOption) (*pb.RangeResponse, error) {
		return r.client.Range(ctx, req, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	}
	page, err := read(ctx, rangeOfAnySize, &pb.RangeRequest{Key: r.next, RangeEnd: end})
	if err != nil {
		return false, err
	}

	for _, kv := range page.Kvs {
		if !r.each(string(kv.Key), kv.Value) {
			return false, nil
		}
	}
	r.next = end
	return true, nil
}
