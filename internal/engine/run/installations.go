package run

import (
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// installations tracks the work of a run on new hosts. An add-on's Pods may be waiting for such a host, however slow it
// is, so the add-on's time limit starts only when that work has ended. It is safe for concurrent use.
type installations struct {
	mu      sync.Mutex
	running int
	lastEnd time.Time
}

// begin records that an installation has started, and returns a function that records its end.
func (all *installations) begin() (end func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.running++

	return func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		all.running--
		all.lastEnd = time.Now()
	}
}

// noteProgress records that a new host has come closer to running Pods.
func (all *installations) noteProgress() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.lastEnd = time.Now()
}

// lastActivity returns the latest time at which an installation was going on, or zero if there was none.
func (all *installations) lastActivity() time.Time {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.running > 0 {
		return time.Now()
	}
	return all.lastEnd
}

// installs reports whether a step creates something on its host or its Node, and disrupts nothing.
func (n *task) installs() bool {
	creates := func(c plan.ResourceChange) bool { return c.Action == plan.Create }
	return !n.disrupts && n.Scope() != plan.ClusterScope && slices.ContainsFunc(n.change.Changes, creates)
}
