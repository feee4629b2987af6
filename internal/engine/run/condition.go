package run

import (
	"cmp"
	"errors"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// need is a prerequisite of a step (a plan.Prerequisite), together with the run-time state of the steps that it waits
// for.
type need struct {
	plan.Prerequisite
	of []*task
}

// verdict states whether a step's prerequisite is met. Higher values are worse.
type verdict int

const (
	satisfied verdict = iota
	// degraded means that enough of the awaited steps are done, but only by counting steps whose own prerequisites
	// include a failure. Only a step that removes and disrupts nothing may then run.
	degraded
	pending
	unsatisfiable
)

// tally counts the steps of a condition by outcome.
type tally struct {
	clean, degraded, unfinished int
	// failure is the original failure behind a failed or skipped step. upstreamFailure is the failure among the
	// prerequisites of a step that is done nevertheless.
	failure, upstreamFailure *becauseError
}

// tally counts the condition's steps by outcome, as seen by a waiting step on the given host. A step on that host
// counts as finished as soon as it is healthy. A finished step is "degraded" if a step before it has failed.
func (c need) tally(host string) (t tally) {
	for _, other := range c.of {
		unfinished, failure := other.earlyStartOutcome(host)
		finished := other.finishedFor(host) && len(unfinished) == 0
		upstreamFailure := cmp.Or(other.upstreamFailure, failure)
		switch {
		case finished && upstreamFailure != nil:
			t.degraded++
			t.upstreamFailure = upstreamFailure
		case finished:
			t.clean++
		case other.state == failed, other.state == skipped:
			t.failure = other.cause()
		default:
			t.unfinished++
		}
	}
	return t
}

// judge decides from the counted step outcomes whether the condition is met. If a failed step, direct or indirect,
// keeps the condition from being met, judge also returns that failure.
func (c need) judge(counts tally) (verdict, *becauseError) {
	needed := c.Needed()
	switch {
	case (c.Mostly || c.Ended) && counts.unfinished > 0:
		return pending, nil
	case c.Ended: // failures do not matter
		return satisfied, nil
	case c.Mostly:
		needed -= (len(c.of) + 9) / 10 // a tenth, rounded up, may fail
	}

	switch {
	case counts.clean >= needed:
		return satisfied, nil
	case counts.clean+counts.unfinished >= needed: // wait for a clean result rather than accept a degraded one
		return pending, nil
	case counts.clean+counts.degraded >= needed:
		return degraded, counts.upstreamFailure
	case counts.clean+counts.degraded+counts.unfinished >= needed:
		return pending, nil
	}
	return unsatisfiable, counts.failure
}

// cause returns the original failure that made a step fail or be skipped.
func (n *task) cause() *becauseError {
	if why, ok := errors.AsType[*becauseError](n.err); ok {
		return why
	}
	return &becauseError{n}
}

// consider advances step n after its prerequisites may have changed. The argument trigger is the step that changed, or
// nil.
func (e *execution) consider(n, trigger *task) {
	switch {
	case n.state == idle:
		e.considerNoOp(n, trigger)
	case n.state != waiting:
	case n.Target != "" && n.target.lost:
		e.fail(n, &hostLostError{n.Target})
	default:
		e.considerWork(n, trigger)
	}
}

// considerNoOp completes a step without changes once its prerequisites have finished, which preserves transitive order.
// If a prerequisite failed, the step passes that failure on to its own dependents.
func (e *execution) considerNoOp(step, trigger *task) {
	var upstreamFailure *becauseError
	for _, required := range step.needs {
		counts := required.tally("") // with "" as the host, only steps that are completely done count
		outcome, cause := required.judge(counts)
		// Even after a failure, wait for the remaining steps, so that dependents do not overtake them.
		if outcome == pending || (outcome == unsatisfiable && counts.unfinished > 0) {
			return
		}
		if cause != nil {
			upstreamFailure = cause
		}
	}
	e.completeNoOp(step, upstreamFailure, trigger)
}

func (e *execution) completeNoOp(n *task, upstreamFailure *becauseError, trigger *task) {
	n.state = done
	n.upstreamFailure = upstreamFailure
	e.releaseHeldSlots(n, true)
	for _, other := range n.blocks {
		e.consider(other, trigger)
	}
}

// considerWork makes a step ready if its conditions hold, and skips it if they never will. The argument trigger is the
// step whose change prompted the call, or nil.
func (e *execution) considerWork(step, trigger *task) {
	var upstreamFailure *becauseError
	for _, required := range step.needs {
		switch outcome, cause := required.judge(required.tally(step.Host)); {
		case outcome == pending:
			return
		case outcome == unsatisfiable && e.repairsDespiteStop(step, required):
			upstreamFailure = cause
		case outcome == unsatisfiable, outcome == degraded && !step.harmless():
			e.skip(step, cause)
			return
		case outcome == degraded: // a harmless step runs despite an indirect failure
			upstreamFailure = cause
		}
	}

	step.state = ready
	step.upstreamFailure = upstreamFailure
	step.recordEarlyStart()
	if trigger != nil {
		step.after = trigger.StepID.String()
	}
	e.ready = append(e.ready, step)
}

// harmless reports whether a step removes nothing, stops nothing that works, and neither drains nor uncordons a node.
// Such a step may run although an indirect prerequisite failed, so that one broken host does not block repairs on the
// others.
func (n *task) harmless() bool {
	if n.until != nil || n.endsPlannedDrain || n.Leaves != "" || n.change.Removes() {
		return false
	}
	return !n.disruptive() || n.change.Repairs()
}
