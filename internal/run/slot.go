package run

import "slices"

// next removes a step that may start from the ready list and gives it its disruption slots. It returns nil if there is
// none. It prefers drains left over from an earlier run, then steps that need no slot, then steps on unhealthy hosts.
func (e *execution) next() *node {
	anyStep := func(*node) bool { return true }
	for _, inClass := range []func(*node) bool{(*node).resumed, (*node).free, (*node).onUnhealthyHost, anyStep} {
		i := slices.IndexFunc(e.ready, func(n *node) bool { return inClass(n) && e.refusal(n) == "" })
		if i < 0 {
			continue
		}
		n := e.ready[i]
		e.ready = slices.Delete(e.ready, i, i+1)
		if n.disruptive() {
			e.leader.begin(n)
			n.takeSlots()
		}
		return n
	}
	return nil
}

// resumed reports whether a step only has to take the disruption slot, because its node is drained already.
func (n *node) resumed() bool { return n.change == nil }

// disruptive reports whether a step needs a slot. A drain always does, for the steps that follow it.
func (n *node) disruptive() bool { return n.until != nil || n.change.Disturbs() }

// down reports whether the plan found the step's own service down, and the step has not succeeded since.
func (n *node) down() bool { return n.change != nil && n.change.Repairs() && n.state != done }

func (n *node) onUnhealthyHost() bool { return len(n.groups) > 0 && !n.groups[0].isHealthy(n.Member()) }

// repairs reports whether a step restarts something that is down. Such a step needs no slot. An unrelated failure on
// the same host does not count: a broken scheduler is no reason to restart a healthy etcd member out of turn.
func (n *node) repairs() bool {
	return n.onUnhealthyHost() && (n.down() || slices.ContainsFunc(n.affects, (*node).down))
}

// free reports whether a step needs no new slot in any group.
func (n *node) free() bool {
	return !n.disruptive() || n.repairs() ||
		!slices.ContainsFunc(n.groups, func(g *group) bool { return !g.holdsSlot(n.Member()) })
}

// refusal returns why a step's groups do not let it start now, or "" if they do.
func (e *execution) refusal(n *node) string {
	if !n.disruptive() {
		return ""
	}
	for _, g := range n.groups {
		if why := e.refusalBy(g, n); why != "" {
			return why
		}
	}
	return ""
}

func (e *execution) refusalBy(g *group, n *node) string {
	host := n.Member()
	switch {
	case g.holdsSlot(host) && len(n.Restores) > 0: // another member may have been lost during the drain
		return g.tooFew(host)
	case g.holdsSlot(host), n.repairs():
		return ""
	}
	// The group does not rely on an unhealthy host, whose repair may depend on this step, so MinHealthy does not apply.
	// A drain is the exception, because it repairs nothing.
	counted := g.isHealthy(host) || n.until != nil
	why := g.refusal(host, n.trial(), counted)
	if why == "" && g.Name == n.Group && g.isHealthy(host) && e.leader.waits(n) {
		return "the etcd leader is restarted last"
	}
	return why
}

// takeSlots records that a disruptive step starts.
func (n *node) takeSlots() {
	repairs := n.repairs()
	for _, g := range n.groups {
		if !repairs || g.holdsSlot(n.Member()) {
			g.take(n.Member(), n.trial())
			n.slots = append(n.slots, g)
		}
		g.markUnhealthy(n.Member(), n.trial())
	}
	n.disrupts = len(n.slots) > 0
}

// releaseSlots records that a step's disruption ended, and whether its host became healthy again.
func (n *node) releaseSlots(healthy bool) {
	for _, g := range n.groups {
		g.end(n.Member(), n.trial(), slices.Contains(n.slots, g), healthy)
	}
	n.slots = nil
}

// returnSlots undoes takeSlots for a step that changed nothing.
func (n *node) returnSlots() {
	for _, g := range n.slots {
		g.release(n.Member(), n.trial())
	}
	for _, g := range n.groups {
		if g.Name != n.Group || len(n.change.Unhealthy) == 0 {
			delete(g.unhealthy[n.Member()], n.trial())
		}
	}
	n.slots = nil
}

// releaseHeldSlots releases the slots of finished steps whose disruption lasts until n has ended.
func (e *execution) releaseHeldSlots(n *node, success bool) {
	for _, before := range n.ends {
		before.releaseSlots(success)
	}
	n.ends = nil
}
