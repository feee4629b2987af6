package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// lockTime sets the TTL of a lock's lease. It must exceed the renewal interval (lockTime/3) plus the time to detect an
// unresponsive member (2*pingTime), so that the holder stops before the lease expires.
const lockTime = 2 * time.Minute

// Locked waits for the lock at key, and calls do while holding it. It stores holder as the key's value, for users to
// see. If the lock is lost, the context of do is canceled. If etcd rejects writes, no lock is possible, and do runs
// without one.
func Locked(ctx context.Context, config *tls.Config, member, key, holder string,
	do func(ctx context.Context) error) error {
	return withConnection(config, member, func(c *grpc.ClientConn) error {
		leases := pb.NewLeaseClient(c)
		lease, err := call(ctx, leases.LeaseGrant, &pb.LeaseGrantRequest{TTL: int64(lockTime / time.Second)})
		if errors.Is(err, errNoWrites) {
			return do(ctx)
		}
		if err != nil {
			return err
		}

		ctx, stop := context.WithCancelCause(ctx)
		keepAliveDone := make(chan struct{})
		go func() {
			defer close(keepAliveDone)
			if err := keepAlive(ctx, leases, lease.ID); err != nil {
				stop(fmt.Errorf("etcd member %s: %w", member, err))
			}
		}()
		defer func() {
			stop(nil)
			<-keepAliveDone
			// Revoking the lease releases the lock. If the request fails, the lease expires.
			_, _ = call(context.WithoutCancel(ctx), leases.LeaseRevoke, &pb.LeaseRevokeRequest{ID: lease.ID})
		}()

		if err := lock(ctx, c, []byte(key), []byte(holder), lease.ID); err != nil {
			return causeIfCanceled(ctx, err)
		}
		return causeIfCanceled(ctx, do(ctx))
	})
}

// causeIfCanceled returns the context's cause, such as a lost lock, if that explains err. Otherwise it returns err.
func causeIfCanceled(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// lock acquires the lock by creating key, with holder as its value and attached to the lease. While the key exists, it
// waits for its deletion and tries again.
func lock(ctx context.Context, c *grpc.ClientConn, key, holder []byte, lease int64) error {
	for {
		// A create revision of 0 means that the key does not exist.
		keyIsAbsent := &pb.Compare{Key: key, Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL,
			TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 0}}
		put := &pb.PutRequest{Key: key, Value: holder, Lease: lease}
		response, err := call(ctx, pb.NewKVClient(c).Txn, &pb.TxnRequest{
			Compare: []*pb.Compare{keyIsAbsent},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}},
		})
		if err != nil || response.Succeeded {
			return err
		}
		if err := awaitGone(ctx, c, key, response.Header.Revision+1); err != nil {
			return err
		}
	}
}

// awaitGone waits until a key is deleted at the given revision or later.
func awaitGone(ctx context.Context, c *grpc.ClientConn, key []byte, revision int64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watch, err := pb.NewWatchClient(c).Watch(ctx)
	if err != nil {
		return translateError(err)
	}

	request := &pb.WatchCreateRequest{Key: key, StartRevision: revision,
		Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}}
	// If Send returns io.EOF, the stream has ended, and Recv returns the cause.
	if err := watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: request}}); err != nil && !errors.Is(err, io.EOF) {
		return translateError(err)
	}

	for {
		response, err := watch.Recv()
		switch {
		case err != nil:
			return translateError(err)
		case response.Canceled:
			return nil // the revision was compacted, so the caller checks again
		case len(response.Events) > 0: // the filter lets only deletions through
			return nil
		}
	}
}

// keepAlive renews a lease until ctx is done. It returns an error if the lease is lost.
func keepAlive(ctx context.Context, leases pb.LeaseClient, id int64) error {
	stream, err := leases.LeaseKeepAlive(ctx)
	if err != nil {
		return lockLost(translateError(err))
	}
	tick := time.NewTicker(lockTime / 3)
	defer tick.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}

		// If Send returns io.EOF, the stream has ended, and Recv returns the cause.
		if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: id}); err != nil && !errors.Is(err, io.EOF) {
			return lockLost(translateError(err))
		}

		response, err := stream.Recv()
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return lockLost(translateError(err))
		case response.TTL <= 0:
			return lockLost(errors.New("its lease expired"))
		}
	}
}

func lockLost(err error) error { return fmt.Errorf("the lock in etcd was lost: %w", err) }
