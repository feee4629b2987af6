package run

import (
	"slices"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// The functions of this file are the parts of the rule proofsHoldSteps.

// heldByOwnHost returns why a step must wait for the proof of its own host, or "".
func heldByOwnHost(n *task) string {
	c := n.target.proof
	switch {
	case c == nil:
		return ""
	case n.isUncordon() && c.Kind == HostProof && c.State != Changing:
		return n.TargetHost() + " has not passed its test"
	case c.mixesChanges(n), c.order == proofFirst && !c.failed && n.needsSlot():
		return "an earlier change to " + n.TargetHost() + " has not been tested"
	}
	return ""
}

// heldByCluster returns why a step must wait for a proof of the whole cluster, or "". A proof that has not begun has
// no objection, because the step's start begins it.
func (e *execution) heldByCluster(n *task) string {
	for _, c := range e.blocking {
		switch {
		case !c.guards(n), c.State == Changing:
		case c.State == Failed:
			return "the cluster failed its test"
		default:
			return "the cluster is being tested"
		}
	}
	return ""
}

// heldByOtherHosts returns why a step must wait for the proofs of other hosts, or "". It keeps a change from spreading
// while hosts that received it have not passed their proofs. One such host holds the step back if it is a canary.
// Otherwise it takes Group.StopAfter of them, because among thousands of workers some fail for unrelated reasons.
func (e *execution) heldByOtherHosts(step *task) string {
	if len(e.blocking) == 0 || !spreadsChange(step) {
		return ""
	}

	var suspectHosts []string
	threshold := len(e.blocking) + 1 // more than can be reached, until a suspect host lowers it
	for _, c := range e.blocking {
		if e.suspects(c, step) {
			suspectHosts = append(suspectHosts, c.Host)
			threshold = min(threshold, c.hostsNeededToHold(step))
		}
	}
	if len(suspectHosts) < threshold {
		return ""
	}

	slices.Sort(suspectHosts)
	return words.Join(suspectHosts, 5) + words.Plural(len(suspectHosts), " has",
		" have") + " not passed the test after this change"
}

// spreadsChange reports whether a step could harm a host that the same change has not harmed yet.
func spreadsChange(n *task) bool {
	ownProof := n.target.proof
	switch {
	case !n.needsSlot(), n.alreadyDrained():
		return false
	case ownProof == nil:
		return true
	case ownProof.inherited: // the step may repair a broken host
		return !ownProof.failed && !ownProof.knownBroken()
	}
	return !ownProof.covers(n.Key()) // the host has received this change in this run
}

// suspects reports whether proof c shows that step n may be harmful: the same step has changed another host, which has
// not passed its proof since.
func (e *execution) suspects(c *proof, n *task) bool {
	ownProof := n.target.proof
	switch {
	case c.host == nil, c == ownProof, !c.covers(n.Key()): // c is not about the same step on another host
		return false
	case e.staysBroken(c.Host) && !e.failedWithSame(c, n):
		// A host that a rollback has not repaired must not stop the rollback, unless the step is what broke that host.
		return false
	case ownProof != nil && ownProof.inherited && !c.knownBroken() && c.awaitsPendingSteps():
		// Both hosts have a proof from an earlier run, and the steps of each would wait for the proof of the other.
		return false
	case c.failed: // in this run
		return true
	case c.order == othersFirst: // the steps of the checked host wait for the other hosts
		return false
	}

	// An earlier run left the proof pending. If that run found a regression, the step is suspect on every host.
	// Otherwise it may still run on an unhealthy host, which it may repair.
	return c.Failure.Failed() || !n.wasUnhealthy
}

// hostsNeededToHold returns how many suspect hosts hold a step back, if this is one of them. Workloads span hosts, so
// one that is not back holds all drains.
func (c *proof) hostsNeededToHold(n *task) int {
	stillDraining := len(c.pendingSteps) > 0 && !c.failed && !c.Failure.Failed()
	if c.Canary || (c.Evicted && n.evicts() && !stillDraining) {
		return 1
	}
	return c.stopAfter
}

// staysBroken reports whether a rollback has not repaired a host's earlier regression, which stops no other host.
func (e *execution) staysBroken(host string) bool {
	h := e.hosts[host]
	return e.o.Rollback && h != nil && h.proof != nil && h.proof.Failure.Failed() && h.proof.failed
}

// failedWithSame reports whether a host is known to have failed with what a step applies. A rollback keeps secrets, so
// it can carry the very change that broke the host.
func (e *execution) failedWithSame(c *proof, n *task) bool {
	stepOnFailedHost := e.tasks[plan.StepID{Host: c.Host, Name: n.Name}]
	unchanged := stepOnFailedHost != nil && stepOnFailedHost.change == nil && stepOnFailedHost.state != failed
	return unchanged && n.until == nil && !slices.Contains(c.Corrected, n.Key())
}
