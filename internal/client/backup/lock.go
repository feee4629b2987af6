package backup

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

// etcdStartTimeout limits a scheduled backup's wait for etcd, because systemd runs a missed timer as soon as the
// host has booted.
const etcdStartTimeout = 5 * time.Minute

// waitForQuorum waits up to timeout for etcd members that have quorum, and returns them.
func (h Host) waitForQuorum(ctx context.Context, config *tls.Config, timeout time.Duration) ([]etcd.Progress, error) {
	deadline := time.NewTimer(timeout)
	defer deadline.Stop()
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()

	for {
		members, unreachable := h.Etcd.members(ctx, config)
		if voters := votersWithLeader(members); len(voters) > 0 {
			return voters, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-deadline.C:
			return nil, fmt.Errorf("no reachable etcd member has quorum: %s", strings.Join(unreachable, "; "))
		}
	}
}

// withLock waits up to etcdWait for etcd to have quorum, and calls do while holding the cluster-wide backup lock.
func (h Host) withLock(ctx context.Context, etcdWait time.Duration,
	do func(ctx context.Context) (Info, error)) (info Info, err error) {
	config, err := h.Etcd.credentials()
	if err != nil {
		return info, err
	}
	members, err := h.waitForQuorum(ctx, config, etcdWait)
	if err != nil {
		return info, err
	}

	err = h.holdLock(ctx, config, members[0].URL, func(ctx context.Context) (err error) {
		info, err = do(ctx)
		return err
	})
	return info, err
}

// lockKey is the etcd key of the cluster-wide backup lock. Only one host takes or tests a backup at a time, to limit
// the load on etcd and on disks.
const lockKey = "/kubewright/backup/lock"

// holdLock calls do while holding the backup lock, which it takes through the etcd member at a URL.
//
// The lock in etcd outlives its holder: every snapshot contains it, and a power failure leaves it behind. It is
// therefore taken from a holder that is silent. A lock on the host comes first, and ensures that the host's directory
// has only one writer even then, or while etcd rejects writes. If hosts share a directory, a holder that loses the
// lock may also lose its unfinished file, and its backup then fails.
func (h Host) holdLock(ctx context.Context, config *tls.Config, member string,
	do func(ctx context.Context) error) error {
	waiting := func(holder string) {
		h.say("waiting for the backup lock, because %s is taking or testing a backup", holder)
	}

	// Locking a directory, unlike creating a file, also works on a full disk.
	local := flock.New(filepath.Dir(h.Record), flock.SetFlag(os.O_RDONLY))
	defer func() { _ = local.Close() }()
	locked, err := local.TryLock()
	if err == nil && !locked {
		waiting(h.Settings.Host)
		_, err = local.TryLockContext(ctx, localLockRetry)
	}
	if err != nil {
		return fmt.Errorf("locking %s: %w", local.Path(), err)
	}

	lock := etcd.Lock{Key: lockKey, Holder: h.Settings.Host, Preemptible: true, UniqueHolder: true, Waiting: waiting}
	return lock.Hold(ctx, config, member, do)
}

// localLockRetry is the pause between attempts to take the lock on the host.
const localLockRetry = 100 * time.Millisecond
