package fleet

import (
	"context"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// Exclude disconnects from a host, which counts as unreachable for the given reason from then on. The run must not
// need its lock.
func (f *Fleet) Exclude(name string, reason error) {
	m := f.members[name]
	_ = m.acquire(context.Background()) // a pending connection attempt ends with its own context
	defer m.release()
	if m.client != nil {
		m.client.Close()
	}

	m.client = nil
	m.everConnected = false
	m.dead = true
	m.err = reason
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.clients, m)
}

// Skip excludes workers. The agents of the other hosts learn of it when their facts are next gathered.
func (f *Fleet) Skip(workers facts.Skipped) {
	for _, s := range workers {
		f.Exclude(s.Host, fmt.Errorf("%s: %w (%s)", s.Host, run.ErrHostSkipped, s.Reason))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.skipped = slices.Concat(f.skipped, workers)
}

// Skipped returns the workers that were passed to Skip.
func (f *Fleet) Skipped() facts.Skipped {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.skipped
}
