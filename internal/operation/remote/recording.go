package remote

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/fleet"
)

// The limits for how long Recording.End waits.
const (
	// firstCopyTime applies until one host has stored the result.
	firstCopyTime = 10 * time.Second
	// otherCopiesTime applies from then on, so that a control plane node that is down delays each command only briefly.
	otherCopiesTime = time.Second
)

// Recording stores an action in the history while the action runs. It uses connections of its own, so the action never
// waits for a control plane node.
type Recording struct {
	cancel  context.CancelFunc
	writers sync.WaitGroup
	// ended is closed once result is set.
	ended  chan struct{}
	result history.Result
	// outcomes receives one value for each host, and has room for all.
	outcomes chan recordOutcome
}

// recordOutcome reports whether a host has stored the action, at least as unfinished, and what failed.
type recordOutcome struct {
	stored bool
	err    error
}

// BeginRecording starts to store an unfinished action on the control plane nodes. The caller must call End, also after
// ctx is canceled.
func BeginRecording(ctx context.Context, c *cluster.Cluster, connect fleet.Connect, action history.Action) *Recording {
	hosts := c.With(v1alpha1.ControlPlane)
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r := &Recording{cancel: cancel, ended: make(chan struct{}), outcomes: make(chan recordOutcome, len(hosts))}
	for _, h := range hosts {
		r.writers.Go(func() {
			stored, err := r.recordOn(ctx, connect, h, c.Name, action)
			if err != nil && ctx.Err() != nil {
				err = fmt.Errorf("%s: no response within %s", h.Name, firstCopyTime)
			} else if err != nil {
				err = fmt.Errorf("%s: %s", h.Name, describe(h, err))
			}
			r.outcomes <- recordOutcome{stored: stored, err: err}
		})
	}
	return r
}

// recordOn stores the unfinished action on a host, waits for its end, and stores its result.
func (r *Recording) recordOn(ctx context.Context, connect fleet.Connect, h v1alpha1.Host, clusterName string,
	action history.Action) (stored bool, err error) {
	client, err := dial(ctx, connect, h)
	if err != nil {
		return false, err
	}
	defer client.Close()

	// After a failure the second write is still tried, because the action may be the repair, such as freeing the disk.
	begun, _ := client.RecordActions(ctx, clusterName, history.Actions{action})
	<-r.ended
	action.Result = r.result
	stored, err = client.RecordActions(ctx, clusterName, history.Actions{action})
	return begun || stored, err
}

// End stores the action's result and closes the connections. It returns an error only if no host has stored the action.
// If the hosts belong to no cluster, it returns nil.
func (r *Recording) End(result history.Result) error {
	r.result = result
	close(r.ended)
	defer r.writers.Wait()
	defer r.cancel()
	deadline := time.AfterFunc(firstCopyTime, r.cancel)
	defer deadline.Stop()

	stored := false
	var errs []error
	for range cap(r.outcomes) {
		outcome := <-r.outcomes
		if outcome.stored && outcome.err == nil {
			deadline.Reset(otherCopiesTime)
		}
		stored = stored || outcome.stored
		errs = append(errs, outcome.err)
	}

	if stored {
		return nil
	}
	return errors.Join(errs...)
}
