package run

import (
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// takeSlots counts the host of a starting step against the limits of its disruption groups. A repair, which restarts a
// service that is down, usually needs no slot. takeSlots sets n.disrupts if the step disrupts a host that was healthy.
func (e *execution) takeSlots(n *task) {
	switch h := n.target; {
	case n.rollout != nil: // a rolling step, which stops no healthy service, counts only in one group
		h.take(n, n.rollout)
		n.disrupts = n.disruptive() && !n.wasUnhealthy
	case n.disruptive():
		e.leader.begin(n)
		isRepair := n.repairs()
		for _, g := range n.groups {
			// A repair prolongs a disruption of its host that is under way. It does not if the host keeps its slots
			// only for its proof, because the repair may depend on the next host, which needs the slot.
			if !isRepair || (h.disruptedIn(g) && !h.proof.holdsSlots()) {
				h.take(n, g)
			}
			g.markUnhealthy(h.name, n.Key()) // until the step has succeeded
		}
		n.disrupts = n.holdsSlot()
	}
}

func (n *task) holdsSlot() bool {
	return slices.ContainsFunc(n.target.slots, func(s slot) bool { return s.step == n })
}

// slotGroups returns the groups in which a step holds a slot.
func (n *task) slotGroups() []*group {
	return lists.Filter(n.groups, func(g *group) bool { return slices.Contains(n.target.slots, slot{n, g}) })
}

// releaseSlots records that a step's disruption ended, and whether its host became healthy again.
func (n *task) releaseSlots(healthy bool) {
	for _, g := range n.groups {
		held := n.target.release(n, g)
		g.recordOutcome(n.TargetHost(), n.Key(), held && n.tests(healthy), healthy)
		if blockedDrain := n.until != nil && n.state != done; held && !healthy && !n.target.sick && !blockedDrain {
			g.trials.victims[n.Key()] = n.TargetHost()
		}
	}
}

// returnSlots stops counting a host as disrupted, without recording an outcome, for a step that changed nothing.
func (n *task) returnSlots() {
	for _, g := range n.groups {
		n.target.release(n, g)
		if g.Name != n.Group || len(n.change.Unhealthy) == 0 {
			delete(g.unhealthy[n.TargetHost()], n.Key())
		}
	}
}

// releaseHeldSlots ends the disruptions, such as drains, that earlier steps started and that last until step n has
// ended.
func (e *execution) releaseHeldSlots(n *task, success bool) {
	for _, before := range n.slotHolders {
		before.releaseSlots(success)
	}
	n.slotHolders = nil
}

// tests reports whether the outcome of a step that holds a slot shows if its change is good. On a host that was
// unhealthy already, a rolling step shows nothing, unless it cut the connection.
func (n *task) tests(success bool) bool {
	if n.unproven {
		return false
	}
	return !n.wasUnhealthy || (!success && n.rollout.unhealthy[n.TargetHost()][reasonUnreachable])
}
