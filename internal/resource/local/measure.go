package local

import (
	"context"
	"net/netip"
	"time"

	"github.com/kubewright/kubewright/internal/resource/measure"
)

// Measure implements resource.Measure for the local host.
type Measure struct{}

// Sync calls measure.Sync.
func (Measure) Sync(ctx context.Context, dir string, limit time.Duration) (measure.Syncs, error) {
	return measure.Sync(ctx, dir, limit)
}

// Rooms calls measure.Rooms.
func (Measure) Rooms(dirs ...string) ([]measure.Room, error) { return measure.Rooms(dirs...) }

// Listeners calls measure.Listeners.
func (Measure) Listeners() ([]measure.Listener, error) { return measure.Listeners("/proc") }

// NameServers calls measure.AskNameServers.
func (Measure) NameServers(ctx context.Context, servers []string, name string,
	limit time.Duration) []measure.NameServer {
	return measure.AskNameServers(ctx, servers, name, limit)
}

// Paths calls measure.Paths.
func (Measure) Paths(ctx context.Context, to []netip.Addr) []measure.Path {
	return measure.Paths(ctx, to)
}

// Conflicts calls measure.Conflicts.
func (Measure) Conflicts(ctx context.Context, own []netip.Addr, wait time.Duration) []measure.Conflict {
	return measure.Conflicts(ctx, own, wait)
}

// Reach calls measure.Reach.
func (Measure) Reach(ctx context.Context, namespace string, targets []measure.Target) ([]measure.Reached, error) {
	return measure.Reach(ctx, namespace, targets)
}

// Resolves calls measure.Resolves.
func (Measure) Resolves(ctx context.Context, name string) (bool, error) {
	return measure.Resolves(ctx, name)
}

// NoExec calls measure.NoExec.
func (Measure) NoExec(dir string) bool { return measure.NoExec(dir) }
