package run

import "slices"

// next takes a step that may start from the ready list, and counts it against its groups' limits of disrupted hosts. It
// returns nil if no step may start. It prefers drains left over from an earlier run, then steps that disrupt no
// additional host, then steps on unhealthy hosts, then steps in the current zone.
func (e *execution) next() *node {
	e.countTurns()
	anyStep := func(*node) bool { return true }
	for _, inClass := range []func(*node) bool{(*node).resumed, (*node).free, (*node).onUnhealthyHost,
		e.inCurrentZone, anyStep} {
		i := slices.IndexFunc(e.ready, func(n *node) bool { return inClass(n) && e.refusal(n) == "" })
		if i < 0 {
			continue
		}
		n := e.ready[i]
		e.ready = slices.Delete(e.ready, i, i+1)
		e.joinTurn(n)
		if n.rollout != nil {
			n.rollout.take(n)
			n.disrupts = n.disruptive() && !n.wasUnhealthy
		} else if n.disruptive() {
			e.leader.begin(n)
			n.takeSlots(e.proofs[n.Member()].holdsSlots())
		}
		return n
	}
	return nil
}

// resumed reports whether a step is the drain of a node that is drained already. Such a step only counts the node as
// disrupted.
func (n *node) resumed() bool { return n.change == nil }

// disruptive reports whether a step counts against the limit of concurrently disrupted hosts. A drain always does, on
// behalf of the steps that follow it.
func (n *node) disruptive() bool { return n.until != nil || n.change.Disturbs() }

// down reports whether the plan found the step's own service down, and the step has not succeeded since.
func (n *node) down() bool { return n.change != nil && n.change.Repairs() && n.state != done }

func (n *node) onUnhealthyHost() bool {
	return n.wasUnhealthy || len(n.groups) > 0 && !n.groups[0].isHealthy(n.Member())
}

// repairs reports whether a step restarts a service that is down. Such a step is exempt from the limit of disrupted
// hosts. An unrelated failure on the same host does not count: a broken scheduler is no reason to restart a healthy
// etcd member out of turn.
func (n *node) repairs() bool {
	return n.onUnhealthyHost() && (n.down() || slices.ContainsFunc(n.affects, (*node).down))
}

// takesTurn reports whether a step that has work needs a slot in its groups.
func (n *node) takesTurn() bool {
	return n.rollout != nil || len(n.groups) > 0 && n.disruptive() && !n.repairs()
}

// free reports whether a step can run without raising the number of disrupted hosts in any group.
func (n *node) free() bool {
	return !n.takesTurn() || !slices.ContainsFunc(n.groups, func(g *group) bool { return !g.holdsSlot(n.Member()) })
}

// refusal returns why the limits of a step's disruption groups keep it from starting now, or "" if it may start.
func (e *execution) refusal(n *node) string {
	if why := e.groupRefusal(n); why != "" {
		return why
	}
	return e.paceRefusal(n)
}

func (e *execution) groupRefusal(n *node) string {
	if why := e.proofRefusal(n); why != "" {
		return why
	}
	if n.rollout != nil {
		return n.rolloutRefusal()
	}
	if !n.disruptive() {
		return ""
	}
	for _, g := range n.groups {
		if why := e.refusalBy(g, n); why != "" {
			return why
		}
	}
	if n.until != nil && !n.resumed() {
		return e.drainRefusal(n)
	}
	return ""
}

// drainRefusal returns why a node should not be drained now although its groups allow it, or "" if it may be drained.
func (e *execution) drainRefusal(drain *node) string {
	// A host that another step is disrupting needs no slot, so its drain would overtake a drain left over from an
	// earlier run that waits for one.
	if g := e.groups[drain.Group]; g != nil && g.holdsSlot(drain.Member()) {
		for _, other := range e.ready {
			if other.resumed() && other.Group == drain.Group {
				return other.Member() + " is still drained"
			}
		}
	}
	// The node would stay cordoned if a step that waits for the drain can no longer run.
	for _, next := range drain.blocks {
		if next.state != waiting {
			continue
		}
		for _, c := range next.needs {
			if v, why := c.judge(c.tally(next.Host)); v == unsatisfiable && why != nil {
				return why.Error()
			}
		}
	}
	return ""
}

func (e *execution) refusalBy(g *group, n *node) string {
	host := n.Member()
	switch {
	case e.proofs[host].holdsSlots() && !n.repairs() && g.trials.canaryInOtherGroup(n.Key(), n.Group):
		return "the canary host must finish this step first"
	case g.isDisrupted(host) && len(n.Restores)+len(n.Inherited.Probes) > 0:
		return g.tooFew(host) // another host may have been lost during the drain
	case g.isDisrupted(host), n.repairs():
		return ""
	}
	// Disrupting a host that is already unhealthy costs its group nothing, and this step may be needed to repair it, so
	// the minimum number of healthy hosts does not apply. A drain is the exception, because it repairs nothing.
	counted := g.isHealthy(host) || n.until != nil
	why := g.refusal(host, n.Key(), counted)
	if why == "" && g.Name == n.Group && g.isHealthy(host) && e.leader.waits(n) {
		return "the etcd leader is restarted last"
	}
	return why
}

// takeSlots records that a disruptive step starts, and counts its host against its groups' limits of disrupted hosts.
// A repair does not join a turn that waits for its proof, because it may depend on the turn of the next host.
func (n *node) takeSlots(awaitsProof bool) {
	repairs := n.repairs()
	for _, g := range n.groups {
		if !repairs || g.isDisrupted(n.Member()) && !awaitsProof {
			g.take(n)
		}
		g.markUnhealthy(n.Member(), n.Key())
	}
	n.disrupts = len(n.slots) > 0
}

// releaseSlots records that a step's disruption ended, and whether its host became healthy again.
func (n *node) releaseSlots(healthy bool) {
	for _, g := range n.groups {
		held := slices.Contains(n.slots, g)
		if held {
			g.release(n)
		}
		g.end(n.Member(), n.Key(), held && n.tests(healthy), healthy)
		if blockedDrain := n.until != nil && n.state != done; held && !healthy && !n.onSickHost && !blockedDrain {
			g.trials.victims[n.Key()] = n.Member()
		}
	}
	n.slots = nil
}

// returnSlots stops counting a host as disrupted, without recording an outcome, for a step that changed nothing.
func (n *node) returnSlots() {
	for _, g := range n.slots {
		g.release(n)
	}
	for _, g := range n.groups {
		if g.Name != n.Group || len(n.change.Unhealthy) == 0 {
			delete(g.unhealthy[n.Member()], n.Key())
		}
	}
	n.slots = nil
}

// releaseHeldSlots ends the disruptions, such as drains, that earlier steps started and that last until step n has
// ended.
func (e *execution) releaseHeldSlots(n *node, success bool) {
	for _, before := range n.ends {
		before.releaseSlots(success)
	}
	n.ends = nil
}
