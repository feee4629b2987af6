package registry

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// followEvery is the interval between comparisons with a peer.
	followEvery = 5 * time.Second
	// listTime is how long a peer may take to send its whole ledger.
	listTime = 30 * time.Second
	// parallelCopies is the number of concurrent copies from a peer, so that one large image does not delay all others.
	parallelCopies = 4
)

// follower replicates the entries that this host has missed from one peer.
type follower struct {
	*server
	peer backend
	// caughtUp is the last version of the peer's ledger that this host has fully replicated.
	caughtUp string

	mu                  sync.Mutex
	compared            bool
	overdue             []entry
	unreachable, failed error
}

func (f *follower) run(ctx context.Context) {
	for {
		f.round(ctx)
		f.peer.transport.CloseIdleConnections() // so that no connection outlives its certificate
		select {
		case <-ctx.Done():
			return
		case <-time.After(followEvery):
		}
	}
}

// round compares this host's ledger with the peer's once, and copies the missing entries. It records the outcome for
// the health checks.
func (f *follower) round(ctx context.Context) {
	listCtx, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()

	peerLedger, err := f.peer.call(listCtx, listPath, query{UnlessVersion: f.caughtUp})
	missing := f.ledger.missing(peerLedger.Entries...)
	f.recordComparison(missing, err)
	if err != nil {
		return
	}
	err = f.applyAll(ctx, missing)
	f.mu.Lock()
	defer f.mu.Unlock()

	f.failed = err
	if err != nil {
		f.overdue = missing
		f.log.Printf("copying from %s: %v", f.peer.host, err)
		return
	}

	f.caughtUp = peerLedger.Version
	if len(missing) > 0 {
		f.log.Printf("caught up with %s: %d tags and manifests", f.peer.host, len(missing))
	}
}

// applyAll copies the missing entries. It continues after a failure unless the peer is unreachable, in which case every
// remaining entry would time out.
func (f *follower) applyAll(ctx context.Context, missing []entry) error {
	var copies errgroup.Group
	var peerDown atomic.Bool
	copies.SetLimit(parallelCopies)
	for _, e := range missing {
		if peerDown.Load() {
			break
		}
		copies.Go(func() error {
			err := f.applyEntries(ctx, e)
			if err != nil && !f.peerServes(ctx) {
				peerDown.Store(true)
			}
			return err
		})
	}
	return copies.Wait()
}

func (f *follower) peerServes(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	return f.peer.do(ctx, http.MethodGet, "/v2/", content{}, nil) == nil
}

// recordComparison records the result of a comparison with the peer. missing holds the entries that this host lacks,
// and unreachable the error if the peer did not respond. A missing entry counts as overdue, unless the previous round
// succeeded and the entry is so recent that the peer may still be sending it.
func (f *follower) recordComparison(missing []entry, unreachable error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if unreachable != nil && f.unreachable == nil {
		f.log.Printf("cannot reach %v", unreachable)
	}

	previousRoundSucceeded := f.compared && f.unreachable == nil && f.failed == nil
	f.compared = true
	f.unreachable = unreachable
	f.overdue = nil
	for _, e := range missing {
		if !previousRoundSucceeded || time.Since(time.Unix(0, e.Time)) > shareTime {
			f.overdue = append(f.overdue, e)
		}
	}
}

// problem returns the reason why the health check at path fails for this peer, or nil. PeersPath requires that the peer
// is reachable, and ReplicatedPath that this host lacks none of the peer's overdue entries.
func (f *follower) problem(path string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch behind := len(f.ledger.missing(f.overdue...)); {
	case !f.compared:
		return fmt.Errorf("not yet compared with %s", f.peer.host)
	case path == PeersPath && f.unreachable != nil:
		return fmt.Errorf("cannot reach %w", f.unreachable)
	case path == PeersPath || behind == 0:
		return nil
	case f.failed != nil: // omit the error: it names images, and this endpoint is public
		return fmt.Errorf("behind %s by %d tags and manifests, and copying is failing: see \"kubewright logs %s registry\"",
			f.peer.host, behind, f.Host)
	default:
		return fmt.Errorf("behind %s by %d tags and manifests, which are being copied", f.peer.host, behind)
	}
}
