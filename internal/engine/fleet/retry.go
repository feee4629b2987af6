package fleet

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
)

// RefreshFacts gathers the facts of the connected hosts, without connecting to any others.
func (f *Fleet) RefreshFacts(ctx context.Context) error {
	return f.each(ctx, func(m *member) {
		if m.acquire(ctx) != nil {
			return
		}
		defer m.release()
		if f.connectedTo(m) {
			m.facts, m.err = m.client.Hello(ctx, f.Skipped().Hosts())
		}
	})
}

// Retry starts a connection attempt for every disconnected host that has none in progress. It does not wait for the
// attempts. They run in the given group, which limits their number.
func (f *Fleet) Retry(ctx context.Context, attempts *errgroup.Group) error {
	for _, m := range f.members {
		if err := m.acquire(ctx); err != nil {
			return err
		}

		if !f.connectedTo(m) && !m.connecting {
			// If the concurrency limit is reached, the next call tries again.
			m.connecting = attempts.TryGo(func() error {
				start := time.Now()
				client, hostFacts, err := f.reach(ctx, m.host)
				// This cannot block forever: a goroutine that is using the host releases it when its context ends.
				_ = m.acquire(context.Background())
				defer m.release()
				m.connecting = false
				_ = f.recordAttempt(ctx, m, time.Since(start), client, hostFacts, err) // the error is stored in m.err
				return nil
			})
		}
		m.release()
	}
	return nil
}

// connectedTo reports whether the host is connected, and records and reports a lost connection. The caller must have
// called m.acquire.
func (f *Fleet) connectedTo(m *member) bool {
	wasConnected := m.client != nil
	if f.alive(m) {
		return true
	}
	if wasConnected {
		m.err = fmt.Errorf("%s: the connection was lost; reconnecting", m.host.Name)
	}
	return false
}
