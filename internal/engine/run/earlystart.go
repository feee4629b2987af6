package run

import (
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// finishedFor reports whether a step counts as finished for a step that waits on the given host. On its own host it
// does as soon as it is healthy again; for other hosts, only once it has stayed healthy.
func (n *task) finishedFor(host string) bool {
	return n.state == done || (n.state == running && n.healthy && n.Host == host)
}

// recordEarlyStart notes the unfinished steps that a ready step relies on. A step may start early: as soon as its
// prerequisites on the same host are healthy, while they are still watched to see whether they stay so. Those
// prerequisites can fail after the step is done, so the step's dependents must wait for them too.
func (n *task) recordEarlyStart() {
	n.reliesOn = nil
	for _, required := range n.needs {
		// With "" as the host, tally counts only steps that are completely done. If they suffice, the start is not
		// early.
		if outcome, _ := required.judge(required.tally("")); outcome != pending {
			continue
		}
		for _, other := range required.of {
			if other.Host == n.Host && other.finishedFor(n.Host) {
				n.relyOn(other)
				n.relyOn(other.reliesOn...)
			}
		}
	}
}

func (n *task) relyOn(steps ...*task) {
	for _, other := range steps {
		if other.state == running && !slices.Contains(n.reliesOn, other) {
			n.reliesOn = append(n.reliesOn, other)
			other.blocks = append(other.blocks, n.blocks...)
		}
	}
}

// earlyStartOutcome returns what became of the steps that n relies on, as seen from the given host: those that have not
// finished, and a failure.
func (n *task) earlyStartOutcome(host string) (unfinished []plan.StepID, failure *becauseError) {
	for _, other := range n.reliesOn {
		if other.state == failed || other.state == skipped {
			failure = other.cause()
		} else if !other.finishedFor(host) {
			unfinished = append(unfinished, other.StepID)
		}
	}
	return unfinished, failure
}

// setHealthy records that the host of a running step became healthy or unhealthy, and releases or holds the next steps
// on that host.
func (e *execution) setHealthy(n *task, now bool) {
	n.healthySince = time.Time{}
	if now {
		n.healthySince = time.Now()
	}

	n.healthy = now && !n.Steady
	if !n.healthy {
		e.unready(n)
	}
	for _, other := range n.blocks {
		e.consider(other, n)
	}
}

// unready takes back the early start of steps that follow step n on the same host: they were ready while that host was
// healthy, and now wait again.
func (e *execution) unready(n *task) {
	e.ready = slices.DeleteFunc(e.ready, func(other *task) bool {
		back := other.Host == n.Host && slices.Contains(n.blocks, other)
		if back {
			other.state = waiting
		}
		return back
	})
}
