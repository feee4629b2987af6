package local

import (
	"context"
	"net/netip"
	"time"

	"github.com/kubewright/kubewright/internal/measure"
)

// Measure measures the machine that this process runs on.
type Measure struct{}

// Sync is measure.Sync.
func (Measure) Sync(ctx context.Context, dir string, limit time.Duration) (measure.Syncs, error) {
	return measure.Sync(ctx, dir, limit)
}

// Rooms is measure.Rooms.
func (Measure) Rooms(dirs ...string) ([]measure.Room, error) { return measure.Rooms(dirs...) }

// Listeners is measure.Listeners.
func (Measure) Listeners() ([]measure.Listener, error) { return measure.Listeners("/proc") }

// NameServers is measure.AskNameServers.
func (Measure) NameServers(ctx context.Context, servers []string, name string,
	limit time.Duration) []measure.NameServer {
	return measure.AskNameServers(ctx, servers, name, limit)
}

// Paths is measure.Paths.
func (Measure) Paths(ctx context.Context, to []netip.Addr) []measure.Path {
	return measure.Paths(ctx, to)
}

// Conflicts is measure.Conflicts.
func (Measure) Conflicts(ctx context.Context, own []netip.Addr, wait time.Duration) []measure.Conflict {
	return measure.Conflicts(ctx, own, wait)
}

// Reach is measure.Reach.
func (Measure) Reach(ctx context.Context, namespace string, targets []measure.Target) ([]measure.Reached, error) {
	return measure.Reach(ctx, namespace, targets)
}

// Resolves is measure.Resolves.
func (Measure) Resolves(ctx context.Context, name string) (bool, error) {
	return measure.Resolves(ctx, name)
}

// NoExec is measure.NoExec.
func (Measure) NoExec(dir string) bool { return measure.NoExec(dir) }
