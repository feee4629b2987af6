package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
)

const (
	// lockTime sets the TTL of a lock's lease. It must exceed renewalTime plus the time limit of a renewal
	// (pingTime), so that the holder stops before the lease expires.
	lockTime = 2 * time.Minute
	// renewalTime limits the time between two renewals of a lease. A holder that exceeds it stops.
	renewalTime = lockTime / 3
	// The holder of a preemptible lock renews its lease every preemptibleRenewal, and counts as dead after maxSilence
	// without a renewal. A shorter TTL would instead stop every holder whenever etcd is slow, even if no client waits.
	preemptibleRenewal = 2 * time.Second
	maxSilence         = 15 * time.Second
)

// Lock is a lock in etcd: a key that is attached to its holder's lease.
type Lock struct {
	// Holder names this client, and is stored as the value of Key.
	Key, Holder string
	// Preemptible lets this client take the lock from a holder that has not renewed its lease for maxSilence. All
	// clients of a key must agree on it. A holder that was only cut off from etcd may continue for a while, so the lock
	// must not guard work for which an overlap is dangerous.
	Preemptible bool
	// UniqueHolder promises that no other running client has the same Holder. A lock under that name was then left
	// behind by a crash or restored from a snapshot, and is taken at once.
	UniqueHolder bool
	// Waiting, if set, receives the name of each holder that this client has to wait for.
	Waiting func(holder string)
}

// Hold waits for the lock, and calls do while holding it. If the lock is lost, the context of do is canceled. If etcd
// rejects writes, no lock is possible, and do runs without one.
func (l Lock) Hold(ctx context.Context, config *tls.Config, member string, do func(ctx context.Context) error) error {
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
			if err := l.keepAlive(ctx, leases, lease.ID); err != nil {
				stop(fmt.Errorf("etcd member %s: the lock in etcd was lost: %w", member, err))
			}
		}()
		defer func() {
			stop(nil)
			<-keepAliveDone
			// Revoking the lease releases the lock. If the request fails, the lease expires.
			_, _ = call(context.WithoutCancel(ctx), leases.LeaseRevoke, &pb.LeaseRevokeRequest{ID: lease.ID})
		}()

		if err := l.acquire(ctx, c, lease.ID); err != nil {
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

// acquire creates the key, attached to the lease. While the key exists, it waits for its deletion and tries again.
func (l Lock) acquire(ctx context.Context, c *grpc.ClientConn, lease int64) error {
	key := []byte(l.Key)
	for {
		// A create revision of 0 means that the key does not exist.
		keyIsAbsent := &pb.Compare{Key: key, Target: pb.Compare_CREATE, Result: pb.Compare_EQUAL,
			TargetUnion: &pb.Compare_CreateRevision{CreateRevision: 0}}
		put := &pb.PutRequest{Key: key, Value: []byte(l.Holder), Lease: lease}
		response, err := call(ctx, pb.NewKVClient(c).Txn, &pb.TxnRequest{
			Compare: []*pb.Compare{keyIsAbsent},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}},
			Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}},
		})
		if err != nil || response.Succeeded {
			return err
		}

		held := response.Responses[0].GetResponseRange().Kvs[0] // the comparison has shown that the key exists
		if err := l.awaitRelease(ctx, c, held, response.Header.Revision+1); err != nil {
			return err
		}
	}
}

// awaitRelease waits until the key that another client holds is deleted, at the given revision or later. It releases
// the lock itself if that client is dead.
func (l Lock) awaitRelease(ctx context.Context, c *grpc.ClientConn, held *mvccpb.KeyValue, revision int64) error {
	leases := pb.NewLeaseClient(c)
	if l.revokeIfDead(ctx, leases, held) {
		return nil
	}
	if l.Waiting != nil {
		l.Waiting(string(held.Value))
	}

	ctx, stop := context.WithCancel(ctx)
	var checks sync.WaitGroup
	defer checks.Wait()
	defer stop()
	checks.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
				l.revokeIfDead(ctx, leases, held)
			}
		}
	})
	return awaitGone(ctx, c, held.Key, revision)
}

// revokeIfDead revokes the lease of a key whose holder is dead, and reports whether it has. A failed request only means
// that the caller keeps waiting.
func (l Lock) revokeIfDead(ctx context.Context, leases pb.LeaseClient, held *mvccpb.KeyValue) bool {
	leftBehind := l.UniqueHolder && string(held.Value) == l.Holder
	isDead := leftBehind || (l.Preemptible && isSilent(ctx, leases, held.Lease))
	if !isDead {
		return false
	}
	_, err := call(ctx, leases.LeaseRevoke, &pb.LeaseRevokeRequest{ID: held.Lease})
	return err == nil
}

// isSilent reports whether a lease is known not to have been renewed for maxSilence. A new leader renews all leases,
// so after a restore or a power failure the time counts from the start of etcd.
func isSilent(ctx context.Context, leases pb.LeaseClient, id int64) bool {
	lease, err := call(ctx, leases.LeaseTimeToLive, &pb.LeaseTimeToLiveRequest{ID: id})
	return err == nil && time.Duration(lease.GrantedTTL-lease.TTL)*time.Second > maxSilence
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

// keepAlive renews a lease until ctx is done. It returns an error if the lease is gone, or if renewals have failed for
// renewalTime.
func (l Lock) keepAlive(ctx context.Context, leases pb.LeaseClient, id int64) error {
	interval := renewalTime
	if l.Preemptible {
		interval = preemptibleRenewal
	}

	for renewed := time.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(interval):
		}

		exists, err := renew(ctx, leases, id)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil && !exists:
			return errors.New("its lease expired, or another client took the lock over")
		case err == nil:
			renewed = time.Now()
		case time.Since(renewed) >= renewalTime:
			return err
		}
	}
}

// renew renews a lease once, and reports whether it still exists.
func renew(ctx context.Context, leases pb.LeaseClient, id int64) (exists bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	stream, err := leases.LeaseKeepAlive(ctx)
	if err != nil {
		return false, translateError(err)
	}

	// If Send returns io.EOF, the stream has ended, and Recv returns the cause.
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: id}); err != nil && !errors.Is(err, io.EOF) {
		return false, translateError(err)
	}
	response, err := stream.Recv()
	if err != nil {
		return false, translateError(err)
	}
	return response.TTL > 0, nil
}
