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
	slices.SortFunc(hosts, func(a, b v1alpha1.Host) int { return compareAddresses(a.Address, b.Address) })
	for _, h := range hosts {
		k := run.CoreHost{Name: h.Name}
		if m := f.members[h.Name]; m.client != nil {
			k.Host = lockHost{f, m}
		}
		coreHosts = append(coreHosts, k)
		names = append(names, h.Name)
	}

	f.mu.Lock()
	f.coreHosts = names
	f.mu.Unlock()
	// The timeout covers only the wait for another run, not the work before and after it.
	waiting, stop := context.WithCancelCause(ctx)
	defer stop(nil)

	var limit *time.Timer
	err := run.Lock(waiting, coreHosts, holder, func(busy *run.BusyError) {
		if limit == nil && timeout > 0 {
			limit = time.AfterFunc(timeout,
				func() { stop(fmt.Errorf("gave up after %s (--lock-timeout)", timeout)) })
		}
		f.Event(event.Event{Kind: event.LockWaiting, Host: busy.Host, Message: "waiting: " + busy.Error()})
	})
	if limit != nil {
		limit.Stop()
	}
	if err != nil {
		return err
	}
	if err := f.lockRemaining(ctx, holder); err != nil {
		return err
	}

	f.fence.arm()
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
func (f *Fleet) lockRemaining(ctx context.Context, h agent.Holder) error {
	f.mu.Lock()
	f.holder = &h
	f.mu.Unlock()
	return f.each(ctx, func(m *member) {
		if m.acquire(ctx) != nil {
			return
		}
		defer m.release()
		if m.client != nil {
			_ = f.lock(ctx, m, h) // the next use of the host retries and reports the error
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
func (f *Fleet) restoreMajority(ctx context.Context, h agent.Holder) error {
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

		busy, err := lockHost{f, f.members[name]}.Lock(ctx, h)
		switch {
		case f.Superseded() != nil:
			return f.Superseded()
		case err != nil:
			unreachable = append(unreachable, err)
		case busy != nil && busy.Run != h.Run:
			return &run.BusyError{Host: name, Holder: *busy}
		case busy != nil:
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
func (f *Fleet) lock(ctx context.Context, m *member, h agent.Holder) error {
	if f.holds(m.host.Name, m.client) {
		return nil
	}

	said := false
	for start := time.Now(); ; {
		busy, err := m.client.Lock(ctx, h)
		switch {
		case err != nil:
			return err
		case busy == nil:
			return f.acceptLock(ctx, m, h)
		case time.Since(start) > agentExitTime:
			return &run.BusyError{Host: m.host.Name, Holder: *busy}
		}

		if !said {
			said = true
			f.Event(event.Event{Kind: event.LockWaiting, Host: m.host.Name,
				Message: fmt.Sprintf("an earlier run's agent (run %s) is still finishing its work", busy.Run)})
		}
		if err := resource.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// acceptLock counts a lock that was just taken as held, unless the host shows that this run is superseded. The caller
// must have called m.acquire.
func (f *Fleet) acceptLock(ctx context.Context, m *member, h agent.Holder) error {
	f.mu.Lock()
	core := slices.Contains(f.coreHosts, m.host.Name)
	f.mu.Unlock()
	if core {
		if err := f.checkFence(ctx, m, h); err != nil {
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

func (l lockHost) Lock(ctx context.Context, h agent.Holder) (*agent.Holder, error) {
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

	busy, err := l.m.client.Lock(ctx, h)
	if busy == nil && err == nil {
		err = l.f.acceptLock(ctx, l.m, h)
	}
	return busy, err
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
