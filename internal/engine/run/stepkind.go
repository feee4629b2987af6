package run

import (
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// This file classifies steps for the rules. A step that could harm its host is of one of three kinds:
//
//   - A disruption stops a healthy service, or drains a node.
//   - A repair restarts a service that is down. It is exempt from most rules.
//   - A rolling step stops no healthy service, but could still break its host. It shares the slots of disruptions.

// alreadyDrained reports whether a step is the drain of a node that is drained already. Such a step only counts the
// node as disrupted.
func (n *task) alreadyDrained() bool { return n.change == nil }

// disruptive reports whether a step counts against the limit of concurrently disrupted hosts. A drain always does, on
// behalf of the steps that follow it.
func (n *task) disruptive() bool { return n.until != nil || n.change.Disturbs() }

// down reports whether the plan found the step's own service down, and the step has not succeeded since.
func (n *task) down() bool { return n.change != nil && n.change.Repairs() && n.state != done }

func (n *task) onUnhealthyHost() bool {
	return n.wasUnhealthy || (len(n.groups) > 0 && !n.groups[0].isHealthy(n.TargetHost()))
}

// repairs reports whether a step restarts a service that is down. Such a step is exempt from the limit of disrupted
// hosts. An unrelated failure on the same host does not count: a broken scheduler is no reason to restart a healthy
// etcd member out of turn.
func (n *task) repairs() bool {
	return n.onUnhealthyHost() && (n.down() || slices.ContainsFunc(n.affects, (*task).down))
}

// needsSlot reports whether a step that has work needs a slot in its groups.
func (n *task) needsSlot() bool {
	return n.rollout != nil || (len(n.groups) > 0 && n.disruptive() && !n.repairs())
}

// free reports whether a step can run without raising the number of disrupted hosts in any group.
func (n *task) free() bool {
	return !n.needsSlot() || !slices.ContainsFunc(n.groups, func(g *group) bool { return !n.target.occupies(g) })
}

// isVital reports whether a step concerns a host's services or its Node, unlike, for example, its backup timer.
func (n *task) isVital() bool { return n.Group != "" || n.Scope() == plan.NodeScope }

// evicts reports whether a step drains a node that is not drained yet.
func (n *task) evicts() bool { return n.until != nil && !n.alreadyDrained() }

// isUncordon reports whether a step may end a drain, and does not change the host itself.
func (n *task) isUncordon() bool { return (n.endsPlannedDrain || n.Uncordons) && len(n.groups) == 0 }

// stopsService reports whether a step is a disruption or a repair.
func (n *task) stopsService() bool { return n.rollout == nil && n.disruptive() }

// beginsDisruption reports whether a step would add its host to the disrupted hosts of one of its groups.
func (n *task) beginsDisruption(g *group) bool {
	return n.stopsService() && !n.target.disruptedIn(g) && !n.repairs()
}

// queuesIn reports whether a step must wait for the canaries of one of its groups.
func (n *task) queuesIn(g *group) bool {
	return (n.rollout == g && !n.wasUnhealthy) || n.beginsDisruption(g)
}

// needsTurn reports whether a step that has work may run only during its host's turn.
func (n *task) needsTurn() bool {
	h := n.target
	if !h.paced || h.pace.Down || n.alreadyDrained() || n.Leaves != "" {
		return false
	}
	// Any change to an unhealthy host may be part of its repair, except for a drain.
	return (n.needsSlot() || n.Action == plan.Command{}) && (!h.sick || n.until != nil)
}
