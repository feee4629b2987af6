package run

import (
	"context"
	"errors"
)

// ErrOffline ends a run whose hosts all stayed unreachable for longer than it may pause.
var ErrOffline = errors.New("stopped because no host was reachable")

// Network pauses a run while all of its hosts are unreachable. It is implemented by fleet.Fleet.
type Network interface {
	// WatchPauses is called before some work, and its result after that work has failed.
	WatchPauses() Resumed
}

// Resumed waits while all hosts are unreachable, and reports whether a pause has ended since it was created or last
// called. A failure during that time says nothing about a host, so the caller starts again, with new time limits.
type Resumed func(context.Context) bool

// AcrossPauses calls an idempotent function, and calls it again if a pause may have caused its error.
func AcrossPauses(ctx context.Context, n Network, call func() error) error {
	for resumed := n.WatchPauses(); ; {
		if err := call(); err == nil || !resumed(ctx) {
			return err
		}
	}
}

// NoPauses is a Network that never pauses.
type NoPauses struct{}

// WatchPauses implements Network.
func (NoPauses) WatchPauses() Resumed { return func(context.Context) bool { return false } }
