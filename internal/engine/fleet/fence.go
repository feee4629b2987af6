package fleet

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// fence detects that another run has changed the cluster while this run had lost its locks. Every run records itself
// on the control plane and etcd hosts before its first change, and reads that record whenever it locks one of them. Any
// two majorities of these hosts overlap.
type fence struct {
	mu sync.Mutex
	// armed is true once the run has taken its first locks, and may have planned.
	armed bool
	// known holds the record that each host had when this run last read or wrote it.
	known map[*member]history.LastRun
	// resets holds the hosts whose records this run may have deleted itself.
	resets     map[*member]bool
	superseded error
}

func (c *fence) arm() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.armed = true
}

// observe notes the record of a host, and returns an error if it shows that another run came after this run.
func (c *fence) observe(m *member, last history.LastRun, self agent.Holder) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.armed && c.superseded == nil && !c.expects(m, last, self) {
		c.superseded = &run.SupersededError{Host: m.host.Name, By: last.Run}
	}
	c.known[m] = last
	return c.superseded
}

// expects reports whether a host's record of the last run is consistent with no other run having followed this one.
func (c *fence) expects(m *member, last history.LastRun, self agent.Holder) bool {
	if before, readBefore := c.known[m]; readBefore {
		return last.ID == before.ID || last.ID == self.Run || (last.ID == "" && c.resets[m])
	}
	// The host was unreachable at first, and may have missed any number of earlier runs.
	return !last.Time.After(self.Since) || slices.ContainsFunc(slices.Collect(maps.Values(c.known)),
		func(other history.LastRun) bool { return other.ID == last.ID })
}

// checkFence reads the record of a host that was just locked. The caller must have called m.acquire.
func (f *Fleet) checkFence(ctx context.Context, m *member, self agent.Holder) error {
	reply, err := m.client.ReadHistory(ctx, protocol.HistoryLastRun)
	if err != nil && !agent.IsLost(err) && ctx.Err() == nil {
		return &agent.LostError{Host: m.host.Name, Err: err} // one hanging disk must not keep a majority from locking
	} else if err != nil {
		return err
	}
	return f.fence.observe(m, history.ParseLastRun(reply.Files[protocol.HistoryLastRun]), self)
}

// Superseded returns a *run.SupersededError once another run is known to have changed the cluster during this run.
func (f *Fleet) Superseded() error {
	f.fence.mu.Lock()
	defer f.fence.mu.Unlock()
	return f.fence.superseded
}

// LastRuns returns the records on the locked control plane and etcd hosts, newest first.
func (f *Fleet) LastRuns() []history.LastRun {
	f.fence.mu.Lock()
	defer f.fence.mu.Unlock()
	return slices.SortedFunc(maps.Values(f.fence.known),
		func(a, b history.LastRun) int { return b.Time.Compare(a.Time) })
}

// ExpectReset notes that this run is about to reset a host, which deletes the host's record.
func (f *Fleet) ExpectReset(name string) {
	f.fence.mu.Lock()
	defer f.fence.mu.Unlock()
	f.fence.resets[f.members[name]] = true
}

// RecordRun records on a host that the run self changes the cluster, unless it has already done so. An earlier run that
// reconnects learns from this record that its plan is out of date.
func (f *Fleet) RecordRun(ctx context.Context, name string, self history.Run) error {
	m := f.members[name]
	f.fence.mu.Lock()
	last := f.fence.known[m]
	f.fence.mu.Unlock()
	if last.ID == self.ID {
		return nil
	}

	last = last.FollowedBy(self)
	content, err := json.Marshal(last)
	if err != nil {
		return err
	}
	if err := f.WriteHistory(ctx, name, protocol.HistoryLastRun, content); err != nil {
		return err
	}

	f.fence.mu.Lock()
	defer f.fence.mu.Unlock()
	f.fence.known[m] = last
	return nil
}

// ReadHistory calls agent.Client.ReadHistory on a connected host.
func (f *Fleet) ReadHistory(ctx context.Context, host string, names ...string) (protocol.ReadHistoryReply, error) {
	c, err := f.Connected(ctx, host)
	if err != nil {
		return protocol.ReadHistoryReply{}, err
	}
	return c.ReadHistory(ctx, names...)
}

// WriteHistory calls agent.Client.WriteHistory with the host's lock taken. It tries twice, because a connection that
// was lost while the user read the plan is only noticed when it is used.
func (f *Fleet) WriteHistory(ctx context.Context, host, name string, content []byte) error {
	for retry := true; ; retry = false {
		c, err := f.lockedClient(ctx, host)
		if err != nil {
			return err
		}
		err = c.WriteHistory(ctx, name, content)
		if err == nil || c.Alive() || !retry {
			return err
		}
	}
}
