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
func Lock(ctx context.Context, lockHosts []CoreHost, holder agent.Holder, waiting func(*BusyError)) error {
	lastMessage := ""
	var lastBusy *BusyError
	for {
		busy, err := tryLock(ctx, lockHosts, holder)
		if ctx.Err() != nil && lastBusy != nil { // name the run that this one was waiting for
			return fmt.Errorf("%w: %w", lastBusy, context.Cause(ctx))
		}
		if err != nil || busy == nil {
			return err
		}

		lastBusy = busy
		if message := busy.Error(); message != lastMessage {
			lastMessage = message
			waiting(busy)
		}
		if err := resource.Sleep(ctx, lockPause); err != nil {
			return fmt.Errorf("%w: %w", busy, context.Cause(ctx))
		}
	}
}

// tryLock locks all reachable hosts, which must be a majority. If another run holds one of the locks, it returns a
// BusyError as its first result. After that or any error, it holds no lock.
func tryLock(ctx context.Context, lockHosts []CoreHost, holder agent.Holder) (*BusyError, error) {
	var held []CoreHost
	release := func() {
		for _, coreHost := range held {
			_ = coreHost.Host.Unlock(ctx) // a closed connection has already released the lock
		}
	}

	var unreachable []error
	for _, coreHost := range lockHosts {
		if coreHost.Host == nil {
			unreachable = append(unreachable, fmt.Errorf("%s is unreachable", coreHost.Name))
			continue
		}

		heldBy, err := coreHost.Host.Lock(ctx, holder)
		var lost *agent.LostError
		switch {
		case heldBy != nil:
			release()
			return &BusyError{Host: coreHost.Name, Holder: *heldBy}, nil
		case errors.As(err, &lost):
			unreachable = append(unreachable, err)
		case err != nil:
			release()
			return nil, err
		default:
			held = append(held, coreHost)
		}
	}

	if len(held) < quorum.Majority(len(lockHosts)) {
		release()
		return nil, &FewLocksError{CoreHosts: len(lockHosts), Held: len(held), Err: errors.Join(unreachable...)}
	}
	return nil, nil
}
