package run

import (
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// hostState is the scheduler's record of one host. Only the scheduler's goroutine changes it.
type hostState struct {
	name string
	// steps lists the steps that have work on the host or its Node.
	steps []*task
	// drain is the step that evicts the host's Pods, if any.
	drain *task
	// pace holds the host's rollout settings, if paced is true.
	pace  plan.Pace
	paced bool
	// sick is true if the plan found one of the host's services, or its Node, unhealthy.
	sick bool
	// outOfReach is true if this run cannot finish the host, and lost once it no longer tries to reconnect.
	outOfReach, lost bool

	// The remaining fields are not one state: slots end before afterReady, proofs restart, and repairs need neither.

	// slots lists the host's places in disruption groups. Several in the same group count once.
	slots []slot
	// proof is not nil from the host's first change until it has passed.
	proof *proof
	// turn is not nil from beforeDrain until afterReady.
	turn *hostTurn
}

// slot is a place in a group that a step has taken for its host.
type slot struct {
	step  *task
	group *group
}

// host returns the record of a host, which it creates if necessary.
func (e *execution) host(name string) *hostState {
	if e.hosts[name] == nil {
		e.hosts[name] = &hostState{name: name}
	}
	return e.hosts[name]
}

func (e *execution) setTurn(h *hostState, t *hostTurn) {
	h.turn = t
	if t != nil {
		e.inTurn = lists.AppendNew(e.inTurn, h)
	} else {
		e.inTurn = without(e.inTurn, h)
	}
}

func without[T comparable](list []T, item T) []T {
	return slices.DeleteFunc(list, func(other T) bool { return other == item })
}

// occupies reports whether the host counts against a group's limit.
func (h *hostState) occupies(g *group) bool {
	return slices.ContainsFunc(h.slots, func(s slot) bool { return s.group == g })
}

// disruptedIn is like occupies, but ignores rolling steps, which did not have to pass the rules for a disruption.
func (h *hostState) disruptedIn(g *group) bool {
	return slices.ContainsFunc(h.slots, func(s slot) bool { return s.group == g && s.step.rollout == nil })
}

// take gives a step a slot, and keeps the group's counts up to date.
func (h *hostState) take(n *task, g *group) {
	h.count(g, -1)
	h.slots = append(h.slots, slot{n, g})
	h.count(g, 1)
	g.trials.begin(n.Key(), g.Name)
}

// release reverses take, and reports whether the step had a slot.
func (h *hostState) release(n *task, g *group) bool {
	i := slices.Index(h.slots, slot{n, g})
	if i < 0 {
		return false
	}
	h.count(g, -1)
	h.slots = slices.Delete(h.slots, i, i+1)
	h.count(g, 1)
	g.trials.end(n.Key(), g.Name)
	return true
}

func (h *hostState) count(g *group, sign int) {
	if h.occupies(g) {
		g.occupied += sign
	}
	if h.disruptedIn(g) {
		g.disrupted += sign
	}
}

// stillDrained reports whether the host holds a slot for a drain from before the run, and has no turn yet.
func (h *hostState) stillDrained() bool {
	return h.turn == nil && slices.ContainsFunc(h.slots, func(s slot) bool { return s.step.alreadyDrained() })
}

// nextUncordon returns the unfinished step that ends the drain of a host with a pending proof, or nil. If the drain is
// not part of this plan, the cordon may be gone, so only a step that is about to run counts.
func (h *hostState) nextUncordon() *task {
	drained := func(n *task) bool { return n.until != nil && (n.state == done || n.alreadyDrained()) }
	drainedInPlan := slices.ContainsFunc(h.steps, drained)

	return lists.First(h.steps, func(n *task) bool {
		if !n.isUncordon() || n.state == done || n == h.proof.waiter {
			return false
		}
		aboutToRun := n.state == ready || n.state == running
		return drainedInPlan || (aboutToRun && h.proof.covers(plan.DrainKey))
	})
}

// isBusy reports whether a host in its turn is still being changed or checked.
func (h *hostState) isBusy() bool {
	if c := h.proof; c != nil && (c.State == Due || c.State == Running) {
		return true
	}
	return slices.ContainsFunc(h.steps, func(n *task) bool {
		// A turn spans the steps between two disruptions. A repair does not count, because it may need the next host.
		bridges := n.state == running && len(n.change.Unhealthy) == 0 && (n.isVital() || h.hasTurnsLeft())
		return n.holdsSlot() || n.examined || bridges || (h.turn.awaitsSteps && n.state < done)
	})
}

func (h *hostState) hasTurnsLeft() bool {
	return slices.ContainsFunc(h.steps, func(n *task) bool { return n.state < running && n.needsTurn() })
}

// isBack reports whether a host that is no longer busy is back in service.
func (h *hostState) isBack() bool {
	if (h.proof != nil && h.proof.failed) || h.outOfReach {
		return false
	}
	return !slices.ContainsFunc(h.steps, func(n *task) bool {
		staysDrained := n.until != nil && n.state == done && n.until.state != done
		return staysDrained || (n.state == failed && (n.isVital() || n.rollout != nil))
	})
}
