package run

import (
	"context"
	"errors"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/resource"
)

// A blocked drain holds up no other host. If it is blocked before it starts, it is postponed, and its node stays in
// service. If it times out, it is parked: its node stays cordoned, so it keeps its slot, but another host becomes the
// canary. Both get one more try when nothing else can run.

// parkedDrain is a step whose goroutine waits to learn whether to try again.
type parkedDrain struct {
	step  *task
	retry chan bool
	// done is Result.Done at the time of the timeout.
	done int
}

// mayBePostponed is true only once, and not for a host that an earlier run left unfinished, which must go first.
func (n *task) mayBePostponed() bool {
	h := n.target
	return !n.eviction.wasPostponed && (h.proof == nil || !h.proof.inherited) && (h.turn == nil || !h.turn.inherited)
}

func (e *execution) postpone(n *task, why string) {
	n.eviction.postponed = true
	n.eviction.wasPostponed = true
	e.drains.examined = nil
	e.event(event.Event{Kind: event.Note, Host: n.TargetHost(),
		Message: "its drain follows the others, because " + why})
}

func blockedDrainGoesLast(_ *execution, n *task) string {
	if n.eviction != nil && n.eviction.postponed {
		return "its drain is blocked, so the other hosts go first"
	}
	return ""
}

// releasePostponed lets the postponed drains start, and reports whether there were any.
func (e *execution) releasePostponed() (released bool) {
	for _, n := range e.drains.steps {
		released = released || n.eviction.postponed
		n.eviction.postponed = false
	}
	return released
}

// stepOrPark runs a step. If it is a drain that times out, stepOrPark parks it: it waits while the scheduler runs the
// other hosts, and then tries once more if the scheduler says so.
func (e *execution) stepOrPark(ctx context.Context, step *task) error {
	err := e.step(ctx, step)
	if step.eviction == nil || !errors.As(err, &resource.BlockedError{}) {
		return err
	}
	e.event(event.Event{Kind: event.StepWaiting, Host: step.Host, Step: step.Name,
		Message: "the drain timed out; if other hosts can go on meanwhile, it is tried again after them"})
	retry := make(chan bool)
	e.drains.parks <- parkedDrain{step: step, retry: retry}
	if !<-retry {
		return err
	}
	return e.step(ctx, step)
}

func (e *execution) park(p parkedDrain) {
	p.done = e.result.Done
	p.step.eviction.parked = true
	e.drains.parked = append(e.drains.parked, p)
	for _, g := range p.step.slotGroups() {
		g.parked++
		g.trials.end(p.step.Key(), g.Name)
	}
}

// resumeParked wakes the parked drains, and returns their number. One that no other step has followed fails at once,
// because another try would only double its timeout. So do all after a failure, which stops new disruptions.
func (e *execution) resumeParked() int {
	parked := e.drains.parked
	e.drains.parked = nil
	for _, p := range parked {
		p.step.eviction.parked = false
		for _, g := range p.step.slotGroups() {
			g.parked--
			g.trials.begin(p.step.Key(), g.Name)
		}
		p.retry <- !e.stopping && len(e.result.Failed) == 0 && e.result.Done > p.done
	}
	return len(parked)
}
