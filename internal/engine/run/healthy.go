package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/resource"
)

// The pause between health probes starts at shortestPause and doubles up to longestPause.
const (
	shortestPause = 50 * time.Millisecond
	longestPause  = time.Second
)

// A rollout waits for each restarted service, so its pauses are at most restartPause during the first restartTime.
// Other waits, which can involve all hosts at once, keep the longer pauses.
const (
	restartPause = 250 * time.Millisecond
	restartTime  = 5 * time.Second
)

// waitHealthy waits until a step's probes pass, and emits events that explain why they do not yet. If the host was
// healthy before the step disrupted it, the probes must keep passing for a while.
func (e *execution) waitHealthy(ctx context.Context, h Host, n *task) error {
	probes := n.Probes()
	if len(probes) == 0 {
		return nil
	}
	lasting := n.HealthyFor
	within := cmp.Or(n.Timeout, e.o.HealthyWithin)
	if n.disrupts {
		lasting = max(lasting, e.o.HealthyFor)
	}

	for _, p := range probes {
		if slow, ok := p.(resource.Slow); ok {
			within = max(within, slow.Takes())
		}
	}

	deadline := time.Now().Add(within + lasting)
	escalations := newEscalator(n.change)
	pause := shortestPause
	lastReason := ""
	advice := ""
	began := time.Now()
	var progress progressMeter
	var since time.Time // time since which the probes have passed without interruption
	for {
		limited, cancel := context.WithDeadline(ctx, deadline)
		unhealthy, err := h.Check(limited, probes)
		cancel()
		healthy := err == nil && len(unhealthy) == 0
		switch {
		case !healthy && !since.IsZero():
			since = time.Time{}
			e.updates <- stepUpdate{task: n, unhealthy: true}
		case !healthy:
		case lasting == 0, !since.IsZero() && time.Since(since) >= lasting:
			return nil
		case since.IsZero():
			since = time.Now()
			e.updates <- stepUpdate{task: n, healthy: true}
			e.event(event.Event{Kind: event.StepWaiting, Host: n.Host, Step: n.Name,
				Message: fmt.Sprintf("healthy again; checking that it stays healthy for %s", lasting)})
		}
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return fmt.Errorf("%w%s", err, adviceFor(probes, unhealthy))
		}

		if why := describe(unhealthy); why != "" && why != lastReason {
			lastReason = why
			advice = adviceFor(probes, unhealthy)
			e.event(event.Event{Kind: event.StepWaiting, Host: n.Host, Step: n.Name, Message: why,
				Awaited: awaited(probes, unhealthy)})
		}
		if progress.advances(unhealthy) {
			deadline = time.Now().Add(within + lasting)
		}

		if p := escalations.due(probes, unhealthy, time.Now()); p != nil {
			x := p.Escalation(unhealthy[p.ID().String()])
			start := time.Now()
			_, repeated := escalations.applied[x.Fix.ID()]
			changed, err := e.escalate(ctx, h, n, p, x, repeated)
			if err != nil {
				return err
			}
			escalations.tried(p, x.Fix, changed, time.Now())
			if !x.Routine { // the time spent waiting for other hosts does not count
				deadline = deadline.Add(time.Since(start))
			}

			// Give the service time to come up, even if the fix came late.
			if least := time.Now().Add(min(within, time.Minute) + lasting); changed && deadline.Before(least) {
				deadline = least
			}
		}

		wait := min(pause, time.Until(deadline))
		if healthy { // the last probe is due when the hold ends
			wait = min(wait, max(lasting-time.Since(since), shortestPause))
		} else if n.disrupts && time.Since(began) < restartTime {
			wait = min(wait, restartPause)
		}
		if !e.pause(ctx, wait) {
			return cmp.Or(ctx.Err(), errInterrupted)
		}

		pause = min(2*pause, longestPause)
		switch {
		case time.Now().Before(deadline):
		case lastReason == "":
			return fmt.Errorf("the configuration is applied, but the health check did not finish within %s", within)
		default:
			return fmt.Errorf("%w after %s: %s%s", errStillUnhealthy, within, lastReason, advice)
		}
	}
}

// progressMeter follows the sum of condition.Condition.Progress during a wait.
type progressMeter struct {
	last int
	seen []int
}

// advances reports whether the sum has risen to a value that it never had. The highest value alone would not do,
// because the first may describe the previous revision. Pods that keep crashing repeat their values.
func (m *progressMeter) advances(unhealthy condition.Set) bool {
	sum := 0
	for _, c := range unhealthy {
		sum += c.Progress
	}
	advanced := sum > m.last && !slices.Contains(m.seen, sum)
	m.last = sum
	m.seen = lists.AppendNew(m.seen, sum)
	return advanced
}

// recheckPeers allows another round for the members of a quorum that timed out before step n brought up one more. A
// rollout can hold a member back for longer than the others wait. Steps that disrupted a healthy member do not qualify.
func (e *execution) recheckPeers(n *task) {
	if g := e.groups[n.Group]; g == nil || g.MinHealthy == 0 || n.disrupts {
		return
	}
	for i, f := range e.result.Failed {
		if !errors.Is(f.Err, errStillUnhealthy) {
			continue
		}
		if peer := e.tasks[f.Step]; peer.Key() == n.Key() && peer.Group == n.Group && !peer.disrupts {
			e.result.Failed[i].Err = BlockedForNowError{peer.err}
		}
	}
}

// adviceFor returns the advice for the first failing probe that apply cannot repair, as a suffix for an error message.
func adviceFor(probes []resource.Probe, unhealthy condition.Set) string {
	for _, p := range probes {
		why := unhealthy[p.ID().String()]
		if x := p.Escalation(why); why.Failed() && x.Action == "" && x.Advice != "" {
			return ". " + x.Advice
		}
	}
	return ""
}

// describe lists the failing probes and their reasons on one line.
func describe(unhealthy condition.Set) string {
	var all []string
	for _, id := range slices.Sorted(maps.Keys(unhealthy)) {
		all = append(all, resource.DescribeFailure(id, unhealthy[id].Message))
	}
	return strings.Join(all, "; ")
}

// awaited names the services whose probes fail.
func awaited(probes []resource.Probe, unhealthy condition.Set) string {
	var names []string
	for _, p := range probes {
		id := p.ID()
		if _, fails := unhealthy[id.String()]; fails && slices.Contains(namedAfterService, id.Kind) {
			names = lists.AppendNew(names, strings.TrimSuffix(id.Name, ".service"))
		}
	}
	return cmp.Or(strings.Join(names, ", "), "health checks")
}

// namedAfterService lists the kinds of probes whose names users know.
var namedAfterService = []string{"answers", "http-answers", "runtime-answers", "unit-active", "static-pod", "rollout"}
