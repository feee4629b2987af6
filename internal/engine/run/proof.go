package run

import (
	"context"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// proof is a pending Proof with its state in this run. A host keeps its slots until its proof has passed. The proof
// runs only while no step changes the host, because a node need not work between two steps of one change.
type proof struct {
	Proof
	// host is nil if the proof guards steps of the whole cluster.
	host *hostState
	// stopAfter is the number of failed hosts at which the rollout in the host's group stops.
	stopAfter int
	// failed is true from a failure in this run until the proof passes, also while the host is changed again.
	failed bool
	// cancel is not nil until the goroutine of the latest attempt has ended.
	cancel context.CancelFunc
	// waiter is the step of Proof.Step.
	waiter *task

	// running lists the steps that are changing the host, and finished those that keep their slots for the proof.
	running, finished []*task
	// awaited lists the other steps that the proof waits for while they run, such as the one that loads images.
	awaited []*task
	// repairs lists the running steps that restart a service which was down. They may need other hosts to take their
	// turns, so the host can pass meanwhile, but it cannot fail.
	repairs []*task

	// inherited is true if an earlier run left the proof pending. Other hosts then wait with the same steps, so that
	// repeating a command does not spread a bad change. The remaining fields concern only such a proof.
	inherited bool
	// pendingSteps lists the host's steps in this plan, which may undo the change or await its effect.
	pendingSteps []*task
	order        proofOrder
}

// proofOrder states what goes first for an inherited proof. Only a stall changes it; see unblockProofs.
type proofOrder int

const (
	// hostFirst is the usual order: the host's pending steps, the proof, and then the other hosts.
	hostFirst proofOrder = iota
	// othersFirst lets the other hosts go first, because the host's pending steps depend on them.
	othersFirst
	// proofFirst tests the host as it is, before it gets a further change.
	proofFirst
)

// inheritProofs takes over the proofs that earlier runs left pending. It takes over the proofs of hosts only if their
// results could matter: this run uncordons or may disrupt a host, or an earlier run left a host out of service.
func (e *execution) inheritProofs() {
	if e.o.Prover == nil {
		return
	}
	dependsOnProofs := func(step *task) bool {
		mayEndDrain := step.endsPlannedDrain || step.Uncordons
		return step.state == waiting && (mayEndDrain || len(step.groups) > 0)
	}
	hasOpenTurns := e.o.Turns != nil && len(e.o.Turns.OpenTurns()) > 0
	needsHostProofs := hasOpenTurns || slices.ContainsFunc(e.order, dependsOnProofs)

	for _, pending := range e.o.Prover.Pending() {
		switch {
		case pending.Host == "": // a proof of the whole cluster
			e.addProof(&proof{Proof: pending})
		case needsHostProofs && e.o.Prover.Covers(pending.Host):
			pending.State = Due
			e.addProof(&proof{Proof: pending, host: e.host(pending.Host), inherited: true})
		}
	}

	// A host's steps in this plan may undo the unchecked change, so its proof waits for them.
	for _, step := range e.order {
		c := step.target.proof
		if c == nil || len(step.groups) == 0 {
			continue
		}
		c.stopAfter = step.groups[0].StopAfter
		if step.state == waiting && step.change != nil {
			c.pendingSteps = append(c.pendingSteps, step)
		}
	}
}

func (e *execution) addProof(c *proof) {
	e.proofs = append(e.proofs, c)
	if c.host != nil {
		c.host.proof = c
	}
	if c.host == nil || c.inherited {
		e.blocking = append(e.blocking, c)
	}
}

func (e *execution) removeProof(c *proof) {
	e.proofs = without(e.proofs, c)
	e.blocking = without(e.blocking, c)
	if c.host != nil {
		c.host.proof = nil
	}
}

// beginChange records that a step starts. If the step changes its host in a way that must be checked afterwards, it
// opens the host's proof or adds the step to it. The step's goroutine must call the result before it changes anything,
// to store the state that the proof compares with.
func (e *execution) beginChange(step *task) (storeBaseline func(context.Context)) {
	host := step.TargetHost()
	c := step.target.proof
	awaitedByProof := c != nil && slices.Contains(c.pendingSteps, step)
	changesHost := step.holdsSlot() || (awaitedByProof && len(step.change.Changes) > 0)
	removesHost := step.Leaves != ""
	needsProof := e.o.Prover != nil && changesHost && !removesHost && e.o.Prover.Covers(host)
	if !needsProof {
		c.noteOtherStep(step) // does nothing if c is nil
		return func(context.Context) {}
	}

	group := step.groups[0]
	firstInGroup := !group.passed[step.Key()]
	if c == nil {
		c = &proof{Proof: Proof{Host: host, Canary: firstInGroup}, host: step.target, stopAfter: group.StopAfter}
		e.addProof(c)
	}
	// A host that was already broken cannot show whether the change is good.
	c.Canary = c.Canary || (firstInGroup && !c.knownBroken())
	c.discardAttempt() // the verdict of a running proof would not cover this step
	c.Kind = HostProof
	c.running = append(c.running, step)
	c.Steps = append(c.Steps, step.Key())

	change := describeChange(step, c.Canary)
	return func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(e.connecting, cancel)() // an interrupt cancels it too
		e.o.Prover.Begin(ctx, host, change)
	}
}

func describeChange(n *task, canary bool) Change {
	change := Change{Step: n.Key(), Canary: canary && n.until == nil} // a drain tries no change
	for _, r := range n.change.Changes {
		change.Resources = append(change.Resources, r.Resource.String())
	}
	if n.rollout != nil {
		change.Settings = lists.Map(n.change.Settings(), func(r resource.Resource) string { return r.ID().String() })
	}
	return change
}

// noteOtherStep records the start of a step that needs no proof itself. The proof may be nil.
func (c *proof) noteOtherStep(n *task) {
	switch {
	case c == nil: // the host has no pending proof
	case slices.Contains(c.pendingSteps, n), n.change.Installs():
		c.awaited = append(c.awaited, n)
	case len(n.groups) > 0:
		c.repairs = append(c.repairs, n)
	case n.Scope() == plan.NodeScope && c.covers(plan.DrainKey): // where Pods cannot move, the uncordon comes first
		c.awaited = append(c.awaited, n)
	}
}

// endChange tells the pending proof of a step's host that the step has ended, and makes the proof due after a
// successful change. It reports whether the step keeps its slots, so that the host counts as disrupted until it has
// passed the proof.
func (e *execution) endChange(step *task, err error) (keepsSlots bool) {
	c := step.target.proof
	if c == nil {
		return false
	}

	c.noteSettled(step, err)
	if slices.Contains(c.repairs, step) { // a running proof may have seen the host before the repair
		c.repairs = without(c.repairs, step)
		c.discardAttempt()
	}
	if !slices.Contains(c.running, step) {
		return false
	}

	c.running = without(c.running, step)
	// A failure has already stopped the rollout, and a drain only prepares a change.
	isDrain := step.until != nil
	if err != nil || isDrain {
		return false
	}

	c.State = Due
	if step.rollout != nil {
		c.Settings = slices.Concat(c.Settings, step.change.Settings())
	}
	// A proof that waits for more steps of the host cannot start yet. Those steps may have to wait for other hosts,
	// which need the slots.
	if c.awaitsPendingSteps() {
		return false
	}
	c.finished = append(c.finished, step)
	return true
}

// noteSettled advances Proof.SettledAt for a step that has ended, if the proof concerns that step.
func (c *proof) noteSettled(step *task, err error) {
	if !slices.Contains(slices.Concat(c.running, c.awaited, c.repairs), step) {
		return
	}
	settledAt := step.healthySince
	if settledAt.IsZero() || err != nil {
		settledAt = time.Now()
	}
	if settledAt.After(c.SettledAt) {
		c.SettledAt = settledAt
	}
}

// discardAttempt cancels a running proof, so that another attempt follows.
func (c *proof) discardAttempt() {
	if c.State == Running {
		c.cancel()
		c.Kind = HostProof
		c.State = Due
	}
}

// knownBroken reports whether the plan or an earlier proof found the host broken.
func (c *proof) knownBroken() bool { return c.host.sick || c.Failure.Failed() }

func (c *proof) holdsSlots() bool { return c != nil && len(c.finished) > 0 }

func (c *proof) awaitsPendingSteps() bool {
	return slices.ContainsFunc(c.pendingSteps, func(n *task) bool { return n.state == waiting || n.state == ready })
}

// mayStart reports whether the proof is due, and no step that it waits for is left.
func (c *proof) mayStart() bool {
	runs := func(n *task) bool { return n.state == running && n != c.waiter }
	busy := len(c.running) > 0 || slices.ContainsFunc(c.awaited, runs)
	return c.State == Due && c.cancel == nil && !busy && !c.awaitsPendingSteps()
}

// corrects reports whether a pending step that has not started repeats a step of the suspect change.
func (c *proof) corrects(n *task) bool {
	return n.state < running && n.until == nil && len(n.change.Changes) > 0 && c.covers(n.Key())
}

func (c *proof) covers(step plan.Key) bool { return slices.Contains(c.Steps, step) }

// mixesChanges reports whether a step would bring a new change to a healthy host that still awaits a correction. The
// host's proof waits for that correction, which may wait for other hosts, so they would get the new change unchecked.
func (c *proof) mixesChanges(n *task) bool {
	newChange := n.state == ready && n.needsSlot() && n.until == nil && !c.covers(n.Key())
	return newChange && !c.knownBroken() && slices.ContainsFunc(c.pendingSteps, c.corrects)
}

// unblockProofs resolves a stall that is caused by a proof which an earlier run left pending. Usually the host gets its
// pending steps, then it is checked, and then the other hosts follow. unblockProofs changes that order for the first
// proof whose host cannot go on, and reports whether there was such a proof.
func (e *execution) unblockProofs() bool {
	for _, c := range e.blocking {
		switch {
		case c.inherited && c.order != othersFirst && c.awaitsBlockedUncordon():
			// The uncordon may be waiting for the hosts that this proof holds back.
			c.order = othersFirst
		case !c.awaitsPendingSteps(): // the host's steps do not hold up this proof
			continue
		case slices.ContainsFunc(c.pendingSteps, c.mixesChanges):
			// Proof the old change before the host gets a new one.
			c.order = proofFirst
			c.pendingSteps = nil
		case c.order == hostFirst && slices.ContainsFunc(c.pendingSteps, c.corrects):
			// A step repeats part of the unchecked change, so the cluster file has been corrected since. The step
			// cannot start, so let the other hosts receive the correction first.
			c.order = othersFirst
		default:
			// Stop waiting for the steps, and test the host in its current state.
			c.pendingSteps = nil
		}
		return true
	}
	return false
}

// awaitsBlockedUncordon reports whether the host has passed as far as it can while its uncordon waits for other steps.
func (c *proof) awaitsBlockedUncordon() bool {
	if c.Kind != WorkloadsProof || c.State != Changing {
		return false
	}
	uncordon := c.host.nextUncordon()
	return uncordon != nil && uncordon.state == waiting
}
