package fleet

import "context"

// ExpectReboots stops failed connection attempts from being reported as events, because hosts are expected to be down
// for a while. Facts and the failures of steps still report them. It must not be called while the fleet is in use.
func (f *Fleet) ExpectReboots() { f.expectsReboots = true }

// Rediscover is like GatherFactsOf, but also tries the hosts that have never been reachable in this run.
func (f *Fleet) Rediscover(ctx context.Context, names map[string]bool) error {
	return f.each(ctx, func(m *member) {
		if !names[m.host.Name] || f.Skipped().Has(m.host.Name) || m.acquire(ctx) != nil {
			return
		}
		m.dead = false
		m.release()
		f.gatherHostFacts(ctx, m)
	})
}
