package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/engine"
)

// Follow is like Watch, but also calls show between two statuses, as soon as a host stops responding or responds again.
// It passes each status through WithSilentHosts. The callbacks are never called concurrently.
func Follow(ctx context.Context, s *engine.Session, interval time.Duration, begin func(),
	show func(Status) error) error {
	f := &follower{begin: begin, show: show}
	watches, ctx := errgroup.WithContext(ctx)
	watches.Go(func() error { return Watch(ctx, s, interval, f.beginRefresh, f.setStatus) })
	watches.Go(func() error { return WatchSilence(ctx, s, f.setSilent) })
	return watches.Wait()
}

// follower combines the latest status with the latest list of silent hosts.
type follower struct {
	begin func()
	show  func(Status) error

	mu sync.Mutex
	// latest is nil until the first status is collected.
	latest     *Status
	silent     []string
	refreshing bool
}

func (f *follower) beginRefresh() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.refreshing = true
	f.begin()
}

func (f *follower) setStatus(s Status) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.latest = &s
	f.refreshing = false
	return f.show(s.WithSilentHosts(f.silent))
}

// setSilent shows the latest status again if the list changes it.
func (f *follower) setSilent(silent []string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	previous := f.silent
	f.silent = silent
	if f.latest == nil || slices.Equal(f.latest.newlySilent(previous), f.latest.newlySilent(silent)) {
		return nil
	}

	s := f.latest.WithSilentHosts(silent)
	s.Time = time.Now().UTC().Truncate(time.Second)
	if err := f.show(s); err != nil {
		return err
	}
	if f.refreshing { // a display takes each status for the end of a refresh
		f.begin()
	}
	return nil
}
