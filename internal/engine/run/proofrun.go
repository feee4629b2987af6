package run

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
)

// maxUnproven is the number of hosts in a group that can pass without a Pod before one counts as the canary anyway.
// Otherwise a policy that denies test Pods would make every host a canary.
const maxUnproven = 3

// proofEnd is the result of one attempt at a proof.
type proofEnd struct {
	proof *proof
	Verdict
}

// startProofs starts the proofs that are due, and returns their number.
func (e *execution) startProofs() (started int) {
	for _, c := range e.proofs {
		if c.mayStart() {
			e.startProof(c)
			started++
		}
	}
	return started
}

// startGuard starts a proof of the whole cluster that must precede a step, and reports whether there was one. The step
// has then taken neither a slot nor a turn, and is first in line afterwards.
func (e *execution) startGuard(n *task) bool {
	c, found := lists.Find(e.blocking, func(c *proof) bool { return c.guards(n) && c.State == Changing })
	if !found {
		return false
	}

	e.ready = slices.Insert(e.ready, 0, n)
	n.examined = true
	c.waiter = n
	e.startProof(c)
	return true
}

// guards reports whether a proof of the whole cluster must pass before a step starts.
func (c *proof) guards(n *task) bool {
	if c.Kind == ClusterProof {
		return n.evicts() && n.eviction != nil
	}
	return c.Kind == TrialProof && c.covers(n.Key())
}

func (e *execution) startProof(c *proof) {
	ctx, cancel := context.WithCancel(e.connecting)
	c.cancel = cancel
	c.State = Running

	request := c.Proof
	c.Repeated = false
	if c.waiter != nil {
		request.Step = c.waiter.change
	}
	e.goroutines.Go(func() { e.proofEnds <- proofEnd{c, e.o.Prover.Run(ctx, request)} })
}

// awaitWorkloads is called when a step has succeeded. If the step is the uncordon of a host with a pending proof, it
// makes that proof due and returns true. The uncordon then counts as running until the verdict, so that the host keeps
// its slots and later steps wait.
func (e *execution) awaitWorkloads(step *task) bool {
	c := step.target.proof
	if c == nil || !step.isUncordon() || c.State == Failed || c.waiter != nil {
		return false
	}
	// The host has not passed yet, and no drain of this plan ends here.
	if c.Kind != WorkloadsProof && !step.endsPlannedDrain {
		return false
	}

	c.waiter = step
	if c.State == Changing {
		c.State = Due
	}
	return true
}

// endProof handles the verdict of one attempt at a proof: the proof fails, passes, advances to its next stage, or is
// repeated.
func (e *execution) endProof(end proofEnd) {
	c := end.proof
	c.cancel()
	c.cancel = nil

	switch {
	case c.State != Running: // another step has changed the host meanwhile, so the verdict is out of date
	case end.Err != nil && e.connecting.Err() != nil: // interrupted, so the error says nothing about the host
		c.State = Due
		e.stopping = true
	case end.Err != nil && len(c.repairs) > 0: // try again when the running repairs have ended
		c.State = Due
		c.Repeated = true
		c.awaited = append(c.awaited, c.repairs...)
	case end.Err != nil:
		e.failProof(c, end.Verdict)
	case c.Kind == HostProof:
		c.passHost(end.PodRan)
	default:
		e.passProof(c)
	}
}

// passHost advances a proof whose host works again (HostProof) to its second stage (WorkloadsProof). That stage is due
// at once unless it must follow an uncordon. The argument podRan is true if a test Pod has shown that the host works.
func (c *proof) passHost(podRan bool) {
	c.Kind = WorkloadsProof
	// Without a test Pod, the host is "unproven": it does not count as a successful canary. After maxUnproven such
	// hosts in a group, the next one counts anyway, because a policy may deny all test Pods.
	if !podRan && len(c.finished) > 0 {
		hostGroup := c.finished[0].groups[0]
		if hostGroup.unproven < maxUnproven {
			hostGroup.unproven++
			c.markUnproven()
		}
	}

	uncordon := c.host.nextUncordon()
	switch {
	case uncordon == nil:
		c.State = Due
	case uncordon.state == ready || uncordon.state == running:
		// The proof continues after the uncordon, which takes over the host's slots.
		c.State = Changing
		uncordon.slotHolders = append(uncordon.slotHolders, c.finished...)
		c.finished = nil
	default:
		// The uncordon may be waiting for other hosts, so release the slots to let them go on. This host cannot serve
		// as their canary yet, because its workloads are unchecked.
		c.State = Changing
		c.markUnproven()
		c.releaseSlots(true)
	}
}

func (c *proof) markUnproven() {
	for _, n := range c.finished {
		n.unproven = true
	}
}

func (c *proof) releaseSlots(passed bool) {
	for _, n := range c.finished {
		n.unproven = n.unproven && passed // a failure is conclusive
		n.releaseSlots(passed)
	}
	c.finished = nil
}

// passProof removes a proof that has passed, releases its host's slots, and lets the step that waits for it continue.
func (e *execution) passProof(c *proof) {
	c.releaseSlots(true)
	e.forgetFailure(c)
	e.removeProof(c)
	if c.host == nil { // a proof of the whole cluster: the step that it guards may now start
		c.waiter.examined = false
		return
	}

	// Some commands, such as a reboot, cannot verify the settings that an earlier apply changed. The Prover then keeps
	// the host's proof pending although it has passed, and that proof must go on holding back other hosts.
	stillPending := lists.First(e.o.Prover.Pending(), func(p Proof) bool { return p.Host == c.Host })
	if stillPending.Kind == HostProof && (stillPending.Canary || stillPending.Failure.Failed()) {
		e.addProof(&proof{Proof: stillPending, host: c.host, inherited: true, stopAfter: c.stopAfter})
	}
	if c.waiter != nil {
		e.complete(stepUpdate{task: c.waiter})
	}
}

// failProof reports a failed proof, and keeps it pending so that it holds back the same change on other hosts. An
// uncordon that waits for the verdict fails with it.
func (e *execution) failProof(c *proof, v Verdict) {
	c.State = Failed
	c.failed = true
	c.Evicted = v.LostWorkloads
	c.releaseSlots(false)
	e.blocking = lists.AppendNew(e.blocking, c)

	err := v.Err
	id := c.StepID()
	if c.host != nil && agent.IsLost(err) {
		e.markUnreachable(c.Host)
	}
	// The first failure of a proof from an earlier command is not final: other steps or another round may repair it.
	if c.inherited && !c.Reported {
		err = BlockedForNowError{err}
	}
	e.forgetFailure(c) // this failure replaces that of an earlier attempt
	e.result.Failed = append(e.result.Failed, Failure{Step: id, Err: err})
	e.event(event.Event{Kind: event.StepFailed, Host: id.Host, Step: id.Name, Error: err.Error()})

	waiter := c.waiter
	c.waiter = nil
	switch {
	case waiter == nil: // no step waits for the verdict
	case c.host == nil: // the guarded step stays ready, and heldByCluster refuses it
		waiter.examined = false
	default: // the host's uncordon
		for _, slotHolder := range waiter.slotHolders {
			slotHolder.unproven = false // a failure is conclusive, even without a test Pod
		}
		e.propagateFailure(waiter, err)
	}
}

// forgetFailure drops the result of a host's earlier attempt.
func (e *execution) forgetFailure(c *proof) {
	if c.host != nil {
		e.result.Failed = slices.DeleteFunc(e.result.Failed, func(f Failure) bool { return f.Step == c.StepID() })
	}
}

// proofsDue reports whether a proof should have run, and has not.
func (e *execution) proofsDue() bool {
	return slices.ContainsFunc(e.proofs, func(c *proof) bool { return c.State == Due })
}
