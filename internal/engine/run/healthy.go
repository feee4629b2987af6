package run

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// The pause between health probes starts at shortestPause and doubles up to longestPause.
const (
	shortestPause = 50 * time.Millisecond
	longestPause  = time.Second
)

// waitHealthy waits until a step's probes pass, and emits events that explain why they do not yet. If the host was
// healthy before the step disrupted it, the probes must keep passing for a while.
func (e *execution) waitHealthy(ctx context.Context, h Host, n *node) error {
	probes := slices.Concat(n.Ensures, n.Restores)
	if len(probes) == 0 {
		return nil
	}
	lasting, within := n.HealthyFor, e.o.HealthyWithin
	if n.disrupts {
		lasting = max(lasting, e.o.HealthyFor)
	}
	for _, p := range probes {
		if slow, ok := p.(resource.Slow); ok {
			within = max(within, slow.Takes())
		}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, within+lasting, errUnhealthy)
	defer cancel()
	pause, lastReason, patience := shortestPause, "", time.Now().Add(e.o.RemediateAfter)
	var since time.Time // time since which the probes have passed without interruption
	for {
		unhealthy, err := h.Check(ctx, probes)
		healthy := err == nil && len(unhealthy) == 0
		switch {
		case !healthy && !since.IsZero():
			since = time.Time{}
			e.updates <- stepUpdate{node: n, unhealthy: true}
		case !healthy:
		case lasting == 0, !since.IsZero() && time.Since(since) >= lasting:
			return nil
		case since.IsZero():
			since = time.Now()
			e.updates <- stepUpdate{node: n, healthy: true}
			e.event(event.Event{Kind: event.StepWaiting, Host: n.Host, Step: n.Name,
				Message: fmt.Sprintf("healthy again; checking that it stays healthy for %s", lasting)})
		}
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if why := describe(unhealthy); why != "" && why != lastReason {
			lastReason = why
			e.event(event.Event{Kind: event.StepWaiting, Host: n.Host, Step: n.Name, Message: why})
		}
		fixes := remediations(probes, unhealthy)
		if len(fixes) > 0 && !patience.IsZero() && time.Now().After(patience) {
			patience = time.Time{}
			if err := h.Apply(ctx, plan.Step{StepID: n.StepID, Resources: fixes}, e.progress(n)); err != nil {
				return err
			}
			continue
		}
		timer := time.NewTimer(pause)
		pause = min(2*pause, longestPause)
		select {
		case <-timer.C:
		case <-e.o.Interrupt:
			timer.Stop()
			return errInterrupted
		case <-ctx.Done():
			timer.Stop()
			if errors.Is(context.Cause(ctx), errUnhealthy) && lastReason == "" {
				return fmt.Errorf("the configuration is applied, but the health check did not finish within %s", within)
			}
			if errors.Is(context.Cause(ctx), errUnhealthy) {
				return fmt.Errorf("the configuration is applied, but still unhealthy after %s: %s", within, lastReason)
			}
			return ctx.Err()
		}
	}
}

var errUnhealthy = errors.New("health check timed out")

// remediations returns the resources that can repair the failing probes.
func remediations(probes []resource.Probe, unhealthy map[string]string) []resource.Resource {
	var fixes []resource.Resource
	for _, p := range probes {
		why := unhealthy[p.ID().String()]
		if x := resource.EscalationOf(p, why); why != "" && x.Routine {
			fixes = append(fixes, x.Fix)
		}
	}
	return fixes
}

// describe lists the failing probes and their reasons on one line.
func describe(unhealthy map[string]string) string {
	var all []string
	for _, id := range slices.Sorted(maps.Keys(unhealthy)) {
		all = append(all, id+": "+unhealthy[id])
	}
	return strings.Join(all, "; ")
}
