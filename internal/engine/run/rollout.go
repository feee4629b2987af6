package run

import (
	"maps"
	"slices"
)

// This file schedules rolling steps: those that stop no cluster service, but could still break their host. They share
// their group's slots with disruptive steps. Because they precede every repair, and may be the repair, only damage that
// this command caused stops them.

// joinRollout adds a rolling step to its group.
func (e *execution) joinRollout(n *node) {
	g := e.groups[n.Rollout]
	if g == nil || n.change == nil || !n.change.Rolls() {
		return
	}
	n.rollout = g
	if !slices.Contains(n.groups, g) {
		n.groups = append(n.groups, g)
	}
	for _, other := range e.groups {
		n.wasUnhealthy = n.wasUnhealthy || !other.isHealthy(n.Member())
	}
}

// rolloutRefusal returns why a rolling step may not start now, or "" if it may.
func (n *node) rolloutRefusal() string {
	g, host, step := n.rollout, n.Member(), n.Key()
	broken := map[string]bool{}
	for other, of := range g.trials.broken[step] {
		if of.failed[other] {
			broken[other] = true
		}
	}
	if !n.wasUnhealthy && !g.isDisrupted(host) {
		maps.Copy(broken, g.failed)
	}
	delete(broken, host)
	if why := g.tooManyFailed(slices.Sorted(maps.Keys(broken))); why != "" {
		return why
	}
	if n.wasUnhealthy {
		// Disrupted hosts do not count, because they may be waiting for this host to restore a quorum.
		return g.noSlot(host, len(g.occupied)-len(g.disrupted))
	}
	return g.turnRefusal(host, step)
}

// tests reports whether the outcome of a step that holds a slot shows if its change is good. On a host that was
// unhealthy already, a rolling step shows nothing, unless it cut the connection.
func (n *node) tests(success bool) bool {
	if n.unproven {
		return false
	}
	return !n.wasUnhealthy || !success && n.rollout.unhealthy[n.Member()][reasonUnreachable]
}
