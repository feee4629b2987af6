package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/resource"
)

// LockHost is a host that can be locked. It is implemented by agent.Client.
type LockHost interface {
	Lock(ctx context.Context, h agent.Holder) (busy *agent.Holder, err error)
	Unlock(ctx context.Context) error
}

// CoreHost is a control plane or etcd host. A run must hold the locks of a majority of these hosts.
type CoreHost struct {
	Name string
	// Host is nil if the host is unreachable.
	Host LockHost
}

// BusyError reports that another run holds the lock of a host.
type BusyError struct {
	Host   string
	Holder agent.Holder
}

func (e *BusyError) Error() string {
	return fmt.Sprintf("another run holds the lock on %s: %s", e.Host, e.Holder)
}

// SupersededError reports that another run changed the cluster while this run had lost its locks.
type SupersededError struct {
	Host string
	// By is the other run. It is zero if the host has lost its record, as it does in a reset.
	By history.Run
}

func (e *SupersededError) Error() string {
	what := e.Host + " was reset or lost its records"
	if e.By.ID != "" {
		what = fmt.Sprintf("another run changed the cluster (%s)", e.By)
	}
	return fmt.Sprintf("stopped because the plan is out of date: while this run was disconnected, %s. Check "+
		"\"kubewright history\" for changes that your cluster file lacks, then run the command again", what)
}

// FewLocksError reports that too few control plane and etcd hosts are reachable to lock a majority of them.
type FewLocksError struct {
	CoreHosts int // total number of control plane and etcd hosts
	Held      int // number of locks acquired
	Err       error
}

func (e *FewLocksError) Error() string {
	return fmt.Sprintf(
		"cannot lock a majority of the %d control plane and etcd hosts (locked: %d), which is required to keep two "+
			"runs from changing the cluster at once: %v",
		e.CoreHosts, e.Held, e.Err)
}

func (e *FewLocksError) Unwrap() error { return e.Err }

// lockPause is the delay between attempts to acquire the locks.
const lockPause = time.Second

// Lock locks a majority of lockHosts. They must be sorted by address, so that two concurrent runs conflict at the first
// host that both can reach. While another run holds a lock, Lock calls waiting and retries until ctx is done. A lock is
// released when its connection closes.
func Lock(ctx context.Context, lockHosts []CoreHost, h agent.Holder, waiting func(*BusyError)) error {
	said := ""
	var last *BusyError
	for {
		busy, err := tryLock(ctx, lockHosts, h)
		if ctx.Err() != nil && last != nil {
			return fmt.Errorf("%w: %w", last, context.Cause(ctx))
		}
		if err != nil || busy == nil {
			return err
		}

		last = busy
		if s := busy.Error(); s != said {
			said = s
			waiting(busy)
		}
		if err := resource.Sleep(ctx, lockPause); err != nil {
			return fmt.Errorf("%w: %w", busy, context.Cause(ctx))
		}
	}
}

// tryLock locks a majority of the hosts, or none of them.
func tryLock(ctx context.Context, lockHosts []CoreHost, h agent.Holder) (*BusyError, error) {
	var held []CoreHost
	release := func() {
		for _, k := range held {
			_ = k.Host.Unlock(ctx) // a closed connection has already released the lock
		}
	}

	var unreachable []error
	for _, k := range lockHosts {
		if k.Host == nil {
			unreachable = append(unreachable, fmt.Errorf("%s is unreachable", k.Name))
			continue
		}

		busy, err := k.Host.Lock(ctx, h)
		var lost *agent.LostError
		switch {
		case busy != nil:
			release()
			return &BusyError{k.Name, *busy}, nil
		case errors.As(err, &lost):
			unreachable = append(unreachable, err)
		case err != nil:
			release()
			return nil, err
		default:
			held = append(held, k)
		}
	}

	if len(held) < quorum.Majority(len(lockHosts)) {
		release()
		return nil, &FewLocksError{len(lockHosts), len(held), errors.Join(unreachable...)}
	}
	return nil, nil
}
