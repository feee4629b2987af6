package run

import "slices"

// next is a step that may start, if there is one. First come drains that a run before left, then steps that disrupt
// nothing that is healthy.
func (e *execution) next() *node {
	for _, first := range []func(*node) bool{(*node).resumed, e.free, func(*node) bool { return true }} {
		i := slices.IndexFunc(e.ready, func(n *node) bool { return first(n) && e.refusal(n) == "" })
		if i < 0 {
			continue
		}
		n := e.ready[i]
		e.ready = slices.Delete(e.ready, i, i+1)
		if n.disruptive() {
			e.leader.begin(n)
			for _, g := range n.groups {
				n.disrupts = g.begin(n.Member(), n.trial()) || n.disrupts
			}
		}
		return n
	}
	return nil
}

// resumed says that a step has nothing to do but to take the disruption slot: its node is drained already.
func (n *node) resumed() bool { return n.change == nil }

func (n *node) disruptive() bool { return n.resumed() || n.change.Disturbs() }

// free says whether a step disrupts nothing that is healthy.
func (e *execution) free(n *node) bool {
	return !n.disruptive() || !slices.ContainsFunc(n.groups, func(g *group) bool { return g.isHealthy(n.Member()) })
}

// refusal says why one of its groups does not let a step begin now; empty if all do.
func (e *execution) refusal(n *node) (why string) {
	for _, g := range n.groups {
		switch {
		case why != "" || !n.disruptive():
		case g.isHealthy(n.Member()):
			why = g.refusal(n.Member(), n.trial())
			if why == "" && g.Name == n.Group && e.leader.waits(n) {
				why = "the leader of etcd goes last"
			}
		case len(n.Restores) > 0 && g.disrupted[n.Member()] > 0: // another member may have been lost during its drain
			why = g.tooFew(n.Member())
		}
	}
	return why
}

// restored notes that a member is no longer disrupted by a step, and whether it became healthy again.
func (e *execution) restored(n *node, healthy bool) {
	for _, g := range n.groups {
		g.end(n.Member(), n.trial(), n.disruptive(), healthy)
	}
}

// over notes for steps that disrupt until this one has ended that it has.
func (e *execution) over(n *node, success bool) {
	for _, before := range n.ends {
		e.restored(before, success)
	}
	n.ends = nil
}
