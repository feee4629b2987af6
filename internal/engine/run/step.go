package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// The pause between retries starts at shortestRetry and doubles up to longestRetry.
const (
	shortestRetry = time.Second
	longestRetry  = 15 * time.Second
)

// retryState tracks the failed attempts at a step.
type retryState struct {
	// pause is the time to wait before the next attempt.
	pause time.Duration
	// lostConnections counts the attempts that lost the connection since the step last made progress.
	lostConnections int
	// transientSince is the time of the first of the current series of transient errors, or zero.
	transientSince time.Time
}

// step runs a step. It retries after an outage of the workstation's network, a lost connection or a transient error.
func (e *execution) step(ctx context.Context, n *task) error {
	defer e.gate.leave(n) // lets other steps stop replicas of the services that this one interrupted
	n.applied = map[resource.ID]bool{}
	defer func() { n.applied = nil }() // the task outlives the step, and a run can have tens of thousands

	start := time.Now()
	retry := retryState{pause: shortestRetry}
	networkResumed := e.o.Network.WatchPauses()
	for {
		err := e.attempt(ctx, n, networkResumed)
		if err == nil {
			e.event(event.Event{Kind: event.StepDone, Host: n.Host, Step: n.Name, Elapsed: time.Since(start)})
			return nil
		}

		if ctx.Err() == nil && !errors.Is(err, errInterrupted) && networkResumed(e.connecting) {
			// The workstation's network was down and is back, so start again with new limits. Agents observe each
			// resource before they apply it, so nothing is done twice.
			retry = retryState{pause: shortestRetry}
			e.updates <- stepUpdate{task: n, unhealthy: true} // the host's next steps must wait for the new attempt
			continue
		}

		if e.causedByInterrupt(ctx, err) {
			return errInterrupted
		}
		if errors.Is(err, context.Canceled) {
			// The run was not interrupted, so the agent canceled the call after missing heartbeats for too long.
			err = &agent.LostError{Host: n.Host, Err: errors.New("the agent canceled the operation")}
		}
		if finalErr := e.recordFailedAttempt(n, &retry, err); finalErr != nil {
			return finalErr
		}

		e.event(event.Event{Kind: event.StepRetried, Host: n.Host, Step: n.Name, Message: err.Error()})
		if !e.pause(ctx, retry.pause) {
			return errInterrupted
		}
		retry.pause = min(2*retry.pause, longestRetry)
	}
}

// causedByInterrupt reports whether an attempt failed because the step or the run was interrupted.
func (e *execution) causedByInterrupt(ctx context.Context, err error) bool {
	if ctx.Err() != nil || errors.Is(err, errInterrupted) {
		return true
	}
	return errors.Is(err, context.Canceled) && e.connecting.Err() != nil
}

// recordFailedAttempt counts an error against the step's retry limits. It returns nil if the step may be retried, and
// otherwise the error with which the step fails.
func (e *execution) recordFailedAttempt(n *task, retry *retryState, err error) error {
	if _, ok := errors.AsType[*agent.LostError](err); ok {
		retry.transientSince = time.Time{}
		if n.progressed { // the step made progress, so the connection is flaky but the host is alive
			n.progressed = false
			retry.lostConnections = 0
			retry.pause = shortestRetry
		}
		retry.lostConnections++
		if retry.lostConnections == e.o.Attempts {
			return fmt.Errorf("%w (after %d attempts)", err, retry.lostConnections)
		}
		e.updates <- stepUpdate{task: n, lost: true}
		return nil
	}

	if _, ok := errors.AsType[resource.TransientError](err); ok {
		if retry.transientSince.IsZero() {
			retry.transientSince = time.Now()
			retry.pause = shortestRetry
		}
		if time.Since(retry.transientSince) >= e.retryTime(n) {
			return fmt.Errorf("%w (retried for %s)", err, time.Since(retry.transientSince).Round(time.Second))
		}
		return nil
	}
	return err
}

// retryTime returns how long a step is retried after transient errors. If it needs the API and an indirect prerequisite
// has failed, that is the likely cause, and waiting would only delay the rollback.
func (e *execution) retryTime(n *task) time.Duration {
	if n.upstreamFailure != nil && n.Scope() != plan.HostScope {
		return longestRetry
	}
	return cmp.Or(n.Timeout, e.o.TransientFor)
}

// pause waits for a duration. It returns false if the step or the run is interrupted first.
func (e *execution) pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-e.o.Interrupt:
	case <-ctx.Done():
	}
	return false
}

// attempt makes one attempt at a step: it connects to the host, waits until the step's outages are safe, carries out
// the step's action, and waits for its probes to pass. The function resumed detects pauses of the network during a
// reboot.
func (e *execution) attempt(ctx context.Context, n *task, resumed Resumed) error {
	h, err := e.o.Host(e.connecting, n.Host)
	if err != nil {
		if e.connecting.Err() != nil {
			return errInterrupted
		}
		return err
	}

	e.renewJoinToken(e.connecting, n)
	if err := e.admit(ctx, n, n.change.ExpectedOutages()); err != nil {
		return err
	}

	step := e.prepared(n)
	e.mu.Lock()
	e.connected[n.Host] = h
	e.mu.Unlock()
	select {
	case <-e.o.Interrupt: // this step started too late to receive the interrupt's Finish call
		return errInterrupted
	default:
	}

	e.announceJoinToken(n)
	progress := e.progress(n)
	var removals []resource.ID
	for _, c := range n.change.Changes {
		if c.Action == plan.Remove {
			removals = append(removals, c.Resource)
		}
	}

	switch reboot, reboots := n.Action.(plan.Reboot); {
	case n.Action == plan.Reset{WithData: true}:
		return h.ResetWithData(ctx, progress)
	case n.Action == plan.Reset{}:
		return h.Reset(ctx, progress)
	case len(removals) > 0:
		err = h.Remove(ctx, removals, progress)
	case len(n.change.Changes) == 0: // nothing to apply; the step only waits for its probes
	case reboots:
		h, err = e.reboot(ctx, h, n, reboot, resumed)
	case n.installs():
		end := e.installations.begin()
		err = h.Apply(ctx, step, progress)
		end()
	default:
		err = h.Apply(ctx, step, progress)
	}
	if err != nil {
		return err
	}

	// This wait is no installation, because a new Node may itself be waiting for an add-on. Only its success counts.
	if err := e.waitHealthy(ctx, h, n); err != nil {
		return err
	}
	if n.installs() {
		e.installations.noteProgress()
	}
	return nil
}

// progress returns a callback that turns an agent's progress reports for a step into events.
func (e *execution) progress(n *task) func(agent.Progress) {
	startTimes := map[resource.ID]time.Time{}
	return func(report agent.Progress) {
		ev := event.Event{Host: n.Host, Step: n.Name, Resource: report.Resource.String(), Message: report.Message}
		switch report.Phase {
		case agent.Begin:
			startTimes[report.Resource] = time.Now()
			ev.Kind = event.ResourceStarted
		case agent.At: // a message about a resource that is in progress
			if n.Action == (plan.Command{}) {
				e.showOutput(n, report.Message)
				return
			}
			ev.Kind = event.ResourceProgress
		case agent.Warn:
			ev = event.Event{Kind: event.Warning, Host: n.TargetHost(), Message: report.Message}
		case agent.End:
			if !report.Changed {
				return // the resource was already up to date
			}
			ev.Kind = event.ResourceDone
			ev.Elapsed = time.Since(startTimes[report.Resource])
			// Changing the same resource again is not progress.
			n.progressed = n.progressed || !n.applied[report.Resource]
			n.applied[report.Resource] = true
		}
		e.event(ev)
	}
}
