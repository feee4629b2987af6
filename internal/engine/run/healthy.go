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
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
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

// healthWait is the state of one wait for a step's probes.
type healthWait struct {
	e      *execution
	host   Host
	task   *task
	probes []resource.Probe

	// The probes may fail without progress for limit, and must then keep passing for hold.
	limit, hold     time.Duration
	began, deadline time.Time
	// healthySince is the time since which the probes have passed without interruption, or zero while one fails.
	healthySince time.Time
	// reason and advice describe the latest failure.
	reason, advice string
	progress       progressMeter
	escalations    *escalator
	crashes        condition.CrashLoops
}

// waitHealthy waits until a step's probes pass, and emits events that explain why they do not yet. If the host was
// healthy before the step disrupted it, the probes must keep passing for a while.
func (e *execution) waitHealthy(ctx context.Context, h Host, n *task) error {
	if len(n.Probes()) == 0 {
		return nil
	}

	w := e.newHealthWait(h, n)
	for pause := shortestPause; ; pause = min(2*pause, longestPause) {
		limited, cancel := context.WithDeadline(ctx, w.deadline)
		unhealthy, err := h.Check(limited, w.probes)
		cancel()

		healthy := err == nil && len(unhealthy) == 0
		if held := w.trackHold(healthy); held {
			return nil
		}
		// A check that the deadline cut short ends in the timeout below, which has the last known reason.
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return fmt.Errorf("%w%s", err, adviceFor(w.probes, unhealthy))
		}

		w.reportReason(unhealthy)
		if w.progress.advances(unhealthy) {
			w.deadline = time.Now().Add(w.limit + w.hold)
		}
		if err := w.escalateIfDue(ctx, unhealthy); err != nil {
			return err
		}
		if err := w.failIfHopeless(unhealthy); err != nil {
			return err
		}

		if !e.pause(ctx, w.shorten(pause, healthy)) {
			return cmp.Or(ctx.Err(), errInterrupted)
		}
		w.extendForNewHosts()
		if !time.Now().Before(w.deadline) {
			return w.timeoutError()
		}
	}
}

// newHealthWait starts a wait, with the longest limit and hold that the step, its probes and the options ask for.
func (e *execution) newHealthWait(h Host, n *task) *healthWait {
	w := &healthWait{e: e, host: h, task: n, probes: n.Probes(), escalations: newEscalator(n.change),
		limit: cmp.Or(n.Timeout, e.o.HealthyWithin), hold: n.HealthyFor, began: time.Now(),
		crashes: condition.CrashLoops{}}
	if n.disrupts {
		w.hold = max(w.hold, e.o.HealthyFor)
	}
	for _, p := range w.probes {
		if slow, ok := p.(resource.Slow); ok {
			w.limit = max(w.limit, slow.Takes())
		}
	}
	w.deadline = w.began.Add(w.limit + w.hold)
	return w
}

// trackHold records the result of a check, and tells the scheduler when the hold begins or is broken off. It reports
// whether the probes have passed for the whole hold.
func (w *healthWait) trackHold(healthy bool) (held bool) {
	holding := !w.healthySince.IsZero()
	switch {
	case healthy && w.hold == 0:
		return true
	case healthy && holding:
		return time.Since(w.healthySince) >= w.hold
	case healthy:
		w.healthySince = time.Now()
		w.e.updates <- stepUpdate{task: w.task, healthy: true}
		w.e.event(event.Event{Kind: event.StepWaiting, Host: w.task.Host, Step: w.task.Name,
			Message: fmt.Sprintf("healthy again; checking that it stays healthy for %s", w.hold)})
	case holding:
		w.healthySince = time.Time{}
		w.e.updates <- stepUpdate{task: w.task, unhealthy: true}
	}
	return false
}

// reportReason emits an event if the probes fail for another reason than before.
func (w *healthWait) reportReason(unhealthy condition.Set) {
	reason := describe(unhealthy)
	if reason == "" || reason == w.reason {
		return
	}
	w.reason = reason
	w.advice = adviceFor(w.probes, unhealthy)
	w.e.event(event.Event{Kind: event.StepWaiting, Host: w.task.Host, Step: w.task.Name, Message: reason,
		Awaited: awaited(w.probes, unhealthy), Summary: summarize(w.probes, unhealthy)})
}

// escalateIfDue applies the fix of a probe that has failed for long enough, and extends the deadline for it.
func (w *healthWait) escalateIfDue(ctx context.Context, unhealthy condition.Set) error {
	probe := w.escalations.due(w.probes, unhealthy, time.Now())
	if probe == nil {
		return nil
	}

	escalation := probe.Escalation(unhealthy[probe.ID().String()])
	_, repeated := w.escalations.applied[escalation.Fix.ID()]
	start := time.Now()
	changed, err := w.e.escalate(ctx, w.host, w.task, probe, escalation, repeated)
	if err != nil {
		return err
	}
	w.escalations.tried(probe, escalation.Fix, changed, time.Now())

	if !escalation.Routine { // the time spent waiting for other hosts does not count
		w.deadline = w.deadline.Add(time.Since(start))
	}
	// Give the service time to come up, even if the fix came late.
	if earliest := time.Now().Add(min(w.limit, time.Minute) + w.hold); changed && w.deadline.Before(earliest) {
		w.deadline = earliest
	}
	return nil
}

// failIfHopeless returns an error if a service keeps crashing with the same error, however long the wait may take.
func (w *healthWait) failIfHopeless(unhealthy condition.Set) error {
	if crashes := w.crashes.Observe(unhealthy, time.Now()); crashes > 0 {
		return fmt.Errorf("%w after %d crashes with the same error: %s%s", errStillUnhealthy, crashes, w.reason, w.advice)
	}
	return nil
}

// extendForNewHosts restarts the time limit of a cluster-wide step while the run installs hosts.
func (w *healthWait) extendForNewHosts() {
	if w.task.Scope() != plan.ClusterScope {
		return
	}
	if extended := w.e.installations.lastActivity().Add(w.limit + w.hold); extended.After(w.deadline) {
		w.deadline = extended
	}
}

// shorten returns the pause before the next check. It is less than the usual one if the deadline or the end of the hold
// comes sooner, and just after a restart.
func (w *healthWait) shorten(pause time.Duration, healthy bool) time.Duration {
	pause = min(pause, time.Until(w.deadline))
	switch {
	case healthy:
		holdLeft := w.hold - time.Since(w.healthySince)
		return min(pause, max(holdLeft, shortestPause))
	case w.task.disrupts && time.Since(w.began) < restartTime:
		return min(pause, restartPause)
	}
	return pause
}

func (w *healthWait) timeoutError() error {
	if w.reason == "" {
		return fmt.Errorf("the configuration is applied, but the health check did not finish within %s", w.limit)
	}
	return fmt.Errorf("%w after %s: %s%s", errStillUnhealthy, w.limit, w.reason, w.advice)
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
		all = append(all, kinds.DescribeFailure(id, unhealthy[id].Message))
	}
	return strings.Join(all, "; ")
}

// awaited names the subjects of the failing probes.
func awaited(probes []resource.Probe, unhealthy condition.Set) string {
	var names []string
	for _, p := range probes {
		id := p.ID()
		if _, fails := unhealthy[id.String()]; fails {
			names = lists.AppendNew(names, strings.TrimSuffix(kinds.Display(id), ".service"))
		}
	}
	return cmp.Or(strings.Join(names, ", "), "health checks")
}
