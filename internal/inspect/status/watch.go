package status

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/resource"
)

// Watch collects the status repeatedly over the same connections, pausing for the given interval. It calls the begin
// callback before each refresh and the show callback with the result. Unreachable hosts, including those that were
// never reachable, are reconnected in the background without delaying a refresh. Watch returns when ctx is done or the
// show callback fails.
func Watch(ctx context.Context, s *engine.Session, interval time.Duration, begin func(),
	show func(Status) error) error {
	reconnectCtx, stop := context.WithCancel(ctx)
	var reconnects errgroup.Group
	reconnects.SetLimit(fleet.MaxHandshakes)
	defer func() {
		stop()
		_ = reconnects.Wait() // connection errors are stored per host
	}()

	for {
		begin()
		status, err := Collect(ctx, s)
		if err != nil {
			return err
		}
		if err := show(status); err != nil {
			return err
		}

		if err := s.Fleet().Retry(reconnectCtx, &reconnects); err != nil {
			return err
		}
		if err := resource.Sleep(ctx, interval); err != nil {
			return err
		}
		if err := s.Fleet().RefreshFacts(ctx); err != nil {
			return err
		}
	}
}

const (
	// silentTime is the time after which a host that does not respond counts as unreachable.
	silentTime = 4 * time.Second
	// silencePause is the pause between requests to the hosts.
	silencePause = time.Second
	// timePerHost is added for each host to silentTime and to silencePause, which limits the load on the workstation.
	// It adds 10 seconds to both for 5,000 hosts.
	timePerHost = 2 * time.Millisecond
)

// WatchSilence repeatedly reports the sorted names of the hosts that have stopped responding. It returns when ctx is
// done or the callback fails.
func WatchSilence(ctx context.Context, s *engine.Session, report func(silent []string) error) error {
	allowance := timePerHost * time.Duration(len(s.Cluster().Hosts))
	for {
		silent := s.Fleet().Silent(ctx, silentTime+allowance)
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := report(silent); err != nil {
			return err
		}
		if err := resource.Sleep(ctx, silencePause+allowance); err != nil {
			return err
		}
	}
}
