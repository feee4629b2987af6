package backup

import (
	"context"
	"crypto/tls"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/client/etcd"
)

// etcdStartTimeout is how long a scheduled backup waits for etcd, because systemd runs a missed timer as soon as the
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

	h.say("waiting for the backup lock")
	err = etcd.Locked(ctx, config, members[0].URL, lockKey, h.Settings.Host, func(ctx context.Context) (err error) {
		info, err = do(ctx)
		return err
	})
	return info, err
}

// lockKey is the etcd key of the cluster-wide backup lock. Only one host takes or tests a backup at a time, to limit
// the load on etcd and on disks.
const lockKey = "/kubewright/backup/lock"
