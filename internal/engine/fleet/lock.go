package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// LockMajority takes the locks of a majority of the given hosts, and then those of all other reachable hosts.
// If another run holds them, it reports this and waits for at most the timeout; 0 waits until ctx is done. From
// then on, and until ctx is done, the fleet pauses when it loses all hosts.
func (f *Fleet) LockMajority(ctx context.Context, hosts []v1alpha1.Host, holder agent.Holder,
	timeout time.Duration) error {
	var coreHosts []run.CoreHost
	var names []string
	// All runs lock in the same order, so that two of them conflict at the first host that both can reach.
	slices.SortFunc(hosts, func(a, b v1alpha1.Host) int { return compareAddresses(a.Address, b.Address) })
	for _, h := range hosts {
		coreHost := run.CoreHost{Name: h.Name}
		if m := f.members[h.Name]; m.client != nil { // a nil Host marks an unreachable one
			coreHost.Host = lockHost{f: f, m: m}
		}
		coreHosts = append(coreHosts, coreHost)
		names = append(names, h.Name)
	}

	f.mu.Lock()
	f.coreHosts = names
	f.mu.Unlock()
	// The timeout covers only the wait for another run, not the work before and after it.
	waitCtx, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	var timeoutTimer *time.Timer
	err := run.Lock(waitCtx, coreHosts, holder, func(busy *run.BusyError) {
		if timeoutTimer == nil && timeout > 0 {
			timeoutTimer = time.AfterFunc(timeout,
				func() { stop(fmt.Errorf("gave up after %s (--lock-timeout)", timeout)) })
		}
		f.Event(event.Event{Kind: event.LockWaiting, Host: busy.Host, Message: "waiting: " + busy.Error()})
	})
	if timeoutTimer != nil {
		timeoutTimer.Stop()
	}
	if err != nil {
		return err
	}
	if err := f.lockRemaining(ctx, holder); err != nil {
		return err
	}

	f.fence.arm() // from now on, a record of another run means that this run is superseded
	f.setPauseState(pauses{command: ctx})
	f.Event(event.Event{Kind: event.LockTaken})
	return nil
}

// compareAddresses sorts IP addresses numerically, and before host names.
func compareAddresses(a, b string) int {
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(b)
	switch {
	case errX == nil && errY == nil:
		return x.Compare(y)
	case errX == nil:
		return -1
	case errY == nil:
		return 1
	}
	return cmp.Compare(a, b)
}

// lockRemaining records the lock owner and locks all reachable hosts that are not locked yet. This ensures that work
// left in progress by another run has finished before any host is observed.
func (f *Fleet) lockRemaining(ctx context.Context, holder agent.Holder) error {
	f.mu.Lock()
	f.holder = &holder
	f.mu.Unlock()
	return f.each(ctx, func(m *member) {
		if m.acquire(ctx) != nil {
			return
		}
		defer m.release()
		if m.client != nil {
			_ = f.lock(ctx, m, holder) // the next use of the host retries and reports the error
		}
	})
}

// holds reports whether this run holds the host's lock through the given agent connection.
func (f *Fleet) holds(host string, c *agent.Client) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return c != nil && f.locked[host] == c
}

// holdsMajority reports whether the run holds the locks of a majority of the control-plane and etcd hosts.
func (f *Fleet) holdsMajority() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := lists.Count(f.coreHosts, func(name string) bool { return f.locked[name] != nil && f.locked[name].Alive() })
	return n >= quorum.Majority(len(f.coreHosts))
}

var errAgentFinishing = errors.New("the agent of the lost connection is still finishing its work")

// restoreMajority reacquires locks that were lost with the connections to control-plane and etcd hosts, until the run
// holds a majority again. If another run has taken the locks in the meantime, this run fails.
func (f *Fleet) restoreMajority(ctx context.Context, holder agent.Holder) error {
	if f.holdsMajority() {
		return nil
	}
	select {
	case f.relocking <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-f.relocking }()

	var unreachable []error
	for _, name := range f.coreHosts {
		if f.holdsMajority() {
			return nil
		}

		heldBy, err := lockHost{f: f, m: f.members[name]}.Lock(ctx, holder)
		switch {
		case f.Superseded() != nil:
			return f.Superseded()
		case err != nil:
			unreachable = append(unreachable, err)
		case heldBy != nil && heldBy.Run != holder.Run:
			return &run.BusyError{Host: name, Holder: *heldBy}
		case heldBy != nil: // this run's own agent, from before the connection was lost
			unreachable = append(unreachable, fmt.Errorf("%s: %w", name, errAgentFinishing))
		}
	}

	if f.holdsMajority() {
		return nil
	}
	return &agent.LostError{Host: "the run",
		Err: fmt.Errorf("lost the locks on a majority of the control-plane and etcd hosts: %w",
			errors.Join(unreachable...))}
}

// agentExitTime is the longest time that an agent keeps working after its run has ended.
const agentExitTime = protocol.BeatTimeout + protocol.Grace + 10*time.Second

// lock takes the lock of a connected host. The caller must have called m.acquire. An agent whose connection was lost
// may still be finishing its work, and lock waits for it. This includes agents of another run: that run must have
// ended, because this run holds the locks of a majority of the control-plane and etcd hosts.
func (f *Fleet) lock(ctx context.Context, m *member, holder agent.Holder) error {
	if f.holds(m.host.Name, m.client) {
		return nil
	}

	waitReported := false
	for start := time.Now(); ; {
		heldBy, err := m.client.Lock(ctx, holder)
		switch {
		case err != nil:
			return err
		case heldBy == nil:
			return f.acceptLock(ctx, m, holder)
		case time.Since(start) > agentExitTime:
			return &run.BusyError{Host: m.host.Name, Holder: *heldBy}
		}

		if !waitReported {
			waitReported = true
			f.Event(event.Event{Kind: event.LockWaiting, Host: m.host.Name,
				Message: fmt.Sprintf("an earlier run's agent (run %s) is still finishing its work", heldBy.Run)})
		}
		if err := resource.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// acceptLock counts a lock that was just taken as held, unless the host shows that this run is superseded. The caller
// must have called m.acquire.
func (f *Fleet) acceptLock(ctx context.Context, m *member, holder agent.Holder) error {
	f.mu.Lock()
	isCoreHost := slices.Contains(f.coreHosts, m.host.Name)
	f.mu.Unlock()
	if isCoreHost {
		if err := f.checkFence(ctx, m, holder); err != nil {
			return err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.locked[m.host.Name] = m.client
	return nil
}

// lockHost locks and unlocks a control-plane or etcd host.
type lockHost struct {
	f *Fleet
	m *member
}

// Lock connects to the host if necessary and tries once to take its lock. It returns the current holder if the lock is
// busy, and nil if this run now holds it.
func (l lockHost) Lock(ctx context.Context, holder agent.Holder) (*agent.Holder, error) {
	if err := l.m.acquire(ctx); err != nil {
		return nil, err
	}
	defer l.m.release()

	if err := l.f.ensure(ctx, l.m); err != nil {
		return nil, &agent.LostError{Host: l.m.host.Name, Err: err}
	}
	if l.f.holds(l.m.host.Name, l.m.client) {
		return nil, nil
	}

	heldBy, err := l.m.client.Lock(ctx, holder)
	if heldBy == nil && err == nil {
		err = l.f.acceptLock(ctx, l.m, holder)
	}
	return heldBy, err
}

func (l lockHost) Unlock(ctx context.Context) error {
	if err := l.m.acquire(ctx); err != nil {
		return err
	}
	defer l.m.release()
	if !l.f.holds(l.m.host.Name, l.m.client) {
		return nil
	}
	l.f.mu.Lock()
	delete(l.f.locked, l.m.host.Name)
	l.f.mu.Unlock()
	return l.m.client.Unlock(ctx)
}
