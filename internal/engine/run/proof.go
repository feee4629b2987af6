package run

import (
	"context"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Prover shows that a host still works after a change. Its methods are called concurrently.
type Prover interface {
	Drains
	// Covers reports whether changes to a host need a proof.
	Covers(host string) bool
	// Planned receives each plan that describes whole hosts, before it runs.
	Planned(*plan.Plan)
	// Before records what works on a host, unless its proof is already pending. It never prevents the change.
	Before(ctx context.Context, host string, c Change)
	// After returns an error if something that worked before no longer does. The proof then stays pending, as it does
	// if ctx is canceled. The result proven is true if a Pod ran on the host. The settings must still be in
	// effect after the test.
	After(ctx context.Context, host string, settings ...resource.Resource) (proven bool, err error)
	// Pending returns the hosts that have not passed since they were changed, also by earlier commands.
	Pending() map[string]facts.PendingProof
}

// Change describes a step to a Prover.
type Change struct {
	Step plan.Key
	// Resources names all that the step changes, and Settings those that After will receive.
	Resources, Settings []string
	// Canary is true if no host of the step's group has passed yet.
	Canary bool
}

// ProofStep names a host's proof in events and failures.
const ProofStep = "test after the change"

// maxUnproven is the number of hosts in a group that can pass without a Pod before one counts as the canary anyway.
// Otherwise a policy that denies test Pods would make every host a canary.
const maxUnproven = 3

// proof is the state of a changed host that has not passed yet. The host keeps its places in its groups until then. It
// is tested only when none of its steps runs, because a node need not work between two steps of one change.
type proof struct {
	// steps holds the keys of the steps that changed the host.
	steps  []plan.Key
	canary bool
	// stopAfter is the number of failed hosts at which the rollout in the host's group stops.
	stopAfter int
	// running lists the steps that are changing the host, and finished those that keep their slots for the proof.
	running, finished []*task
	// awaited lists the other steps that the test waits for while they run, such as the one that loads images.
	awaited []*task
	// repairs lists the running steps that restart a service which was down. They may need other hosts to take their
	// turns, so the host can pass meanwhile, but it cannot fail.
	repairs []*task
	// settings lists the resources that rolling steps have changed.
	settings []resource.Resource
	// due is true if the host has changed since its last test began.
	due bool
	// cancel is not nil while the host is being tested.
	cancel context.CancelFunc
	failed bool

	// inherited is true if an earlier run left the proof pending. Other hosts then wait with the same steps, so that
	// repeating a command does not spread a bad change.
	inherited bool
	// regressed is true if that run found a regression. Otherwise unhealthy hosts need not wait with their repairs.
	regressed bool
	// corrected lists the steps that had changed the host since the regression, before this plan.
	corrected []string
	// tested is true if that run was an earlier round of this command.
	tested bool
	// remedies lists the host's steps in this plan, which may undo the change or await its effect.
	remedies []*task
	// yields is true if the other hosts go first after all, because the remedies depend on them.
	yields bool
	// testsFirst is true if the host's steps wait for its test; see mixesChanges.
	testsFirst bool
}

// proofEnd is the result of testing a host.
type proofEnd struct {
	host   *hostState
	proven bool
	err    error
}

// inheritProofs takes over the pending proofs, if the plan has a step that could depend on their results.
func (e *execution) inheritProofs() {
	hasTurn := func(n *task) bool { return n.state == waiting && (n.uncordons || n.Uncordons || len(n.groups) > 0) }
	if e.o.Prover == nil || !slices.ContainsFunc(e.order, hasTurn) {
		return
	}
	pending := e.o.Prover.Pending()
	for _, host := range slices.Sorted(maps.Keys(pending)) {
		if e.o.Prover.Covers(host) {
			e.inherit(e.host(host), pending[host]).due = true
		}
	}
	for _, n := range e.order {
		if p := n.target.proof; p != nil && len(n.groups) > 0 {
			p.stopAfter = n.groups[0].StopAfter
			if n.state == waiting && n.change != nil {
				p.remedies = append(p.remedies, n)
			}
		}
	}
}

// inherit gives a host the proof that a stored record describes.
func (e *execution) inherit(h *hostState, stored facts.PendingProof) *proof {
	e.setProof(h, &proof{steps: lists.Map(stored.Steps, func(step string) plan.Key { return plan.Key(step) }),
		canary: stored.Canary, inherited: true, regressed: stored.Failure.Failed(), corrected: stored.Corrected,
		tested: stored.Tested})
	return h.proof
}

// beginChange records that a step starts. It returns the call that must precede the step's work.
func (e *execution) beginChange(n *task) (before func(context.Context)) {
	host := n.TargetHost()
	p := n.target.proof
	remedy := p != nil && slices.Contains(p.remedies, n)
	changes := n.holdsSlot() || remedy && len(n.change.Changes) > 0
	if e.o.Prover == nil || !changes || n.Leaves != "" || !e.o.Prover.Covers(host) {
		if p != nil && (remedy || n.change.Installs()) {
			p.awaited = append(p.awaited, n)
		} else if p != nil && len(n.groups) > 0 {
			p.repairs = append(p.repairs, n)
		}
		return func(context.Context) {}
	}
	if g := n.groups[0]; p == nil {
		p = &proof{canary: !g.passed[n.Key()], stopAfter: g.StopAfter}
		e.setProof(n.target, p)
	}
	p.canary = p.canary || !n.groups[0].passed[n.Key()] && !n.target.suspect()
	p.restart()
	p.running, p.steps = append(p.running, n), append(p.steps, n.Key())
	c := Change{Step: n.Key(), Canary: p.canary && n.until == nil} // a drain tries no change
	for _, r := range n.change.Changes {
		c.Resources = append(c.Resources, r.Resource.String())
	}
	if n.rollout != nil {
		c.Settings = lists.Map(n.change.Settings(), func(r resource.Resource) string { return r.ID().String() })
	}
	return func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(e.connecting, cancel)()
		e.o.Prover.Before(ctx, host, c)
	}
}

// endChange records that a step has ended, and reports whether it keeps its slots until its host has passed.
func (e *execution) endChange(n *task, err error) (keepsSlots bool) {
	p := n.target.proof
	if p != nil && slices.Contains(p.repairs, n) {
		p.repairs = without(p.repairs, n)
		p.restart()
	}
	if p == nil || !slices.Contains(p.running, n) {
		return false
	}
	p.running = without(p.running, n)
	// A drain only prepares a change. A step that failed has already stopped the rollout.
	if err != nil || n.until != nil {
		return false
	}
	if p.due = true; n.rollout != nil {
		p.settings = slices.Concat(p.settings, n.change.Settings())
	}
	if keepsSlots = !p.awaitsRemedies(); keepsSlots {
		p.finished = append(p.finished, n)
	}
	return keepsSlots
}

// restart discards a running test, so that another follows.
func (p *proof) restart() {
	if p.cancel != nil {
		p.cancel()
		p.due = true
	}
}

// undecided reports whether the host has changed, and has not passed since.
func (p *proof) undecided() bool { return p.due || p.cancel != nil || p.failed }

func (p *proof) holdsSlots() bool { return p != nil && len(p.finished) > 0 }

func (p *proof) awaitsRemedies() bool {
	return slices.ContainsFunc(p.remedies, func(n *task) bool { return n.state == waiting || n.state == ready })
}

// mayBegin reports whether a test is due, and no step that it waits for is left.
func (p *proof) mayBegin() bool {
	return p.due && p.cancel == nil && len(p.running) == 0 && !p.awaitsRemedies() &&
		!slices.ContainsFunc(p.awaited, func(n *task) bool { return n.state == running })
}

// endProof records the result of a test, and releases the slots that were kept for it.
func (e *execution) endProof(end proofEnd) {
	h, p, err := end.host, end.host.proof, end.err
	p.cancel()
	if p.cancel = nil; p.due { // another step has changed the host
		return
	}
	if err != nil && e.connecting.Err() != nil {
		p.due, e.stopping = true, true
		return
	}
	if err != nil && len(p.repairs) > 0 {
		p.due, p.awaited = true, append(p.awaited, p.repairs...)
		return
	}
	unproven := err == nil && !end.proven && len(p.finished) > 0 && p.finished[0].groups[0].unproven < maxUnproven
	if unproven {
		p.finished[0].groups[0].unproven++
	}
	for _, n := range p.finished {
		n.unproven = unproven
		n.releaseSlots(err == nil)
	}
	p.finished, p.failed = nil, err != nil
	id := plan.StepID{Host: h.name, Name: ProofStep}
	e.result.Failed = slices.DeleteFunc(e.result.Failed, func(f Failure) bool { return f.Step == id })
	if err == nil {
		e.setProof(h, nil)
		// The prover keeps a record whose settings this command cannot check.
		if kept := e.o.Prover.Pending()[h.name]; kept.Canary || kept.Failure.Failed() {
			e.inherit(h, kept).stopAfter = p.stopAfter
		}
		return
	}
	e.doubted = lists.AppendNew(e.doubted, h)
	if agent.IsLost(err) {
		e.markUnreachable(h.name)
	}
	if p.inherited && !p.tested { // the remedy may be elsewhere in the cluster, or may need another round
		err = BlockedForNowError{err}
	}
	e.result.Failed = append(e.result.Failed, Failure{id, err})
	e.event(event.Event{Kind: event.StepFailed, Host: h.name, Step: ProofStep, Error: err.Error()})
}

// corrects reports whether a remedy that has not started repeats a step of the suspect change.
func (p *proof) corrects(n *task) bool {
	return n.state < running && n.until == nil && len(n.change.Changes) > 0 && slices.Contains(p.steps, n.Key())
}

// failedWithSame reports whether a host is known to have failed with what a step applies. A rollback keeps secrets, so
// it can carry the very change that broke the host.
func (e *execution) failedWithSame(h *hostState, n *task) bool {
	own := e.tasks[plan.StepID{Host: h.name, Name: n.Name}]
	unchanged := own != nil && own.change == nil && own.state != failed
	return unchanged && n.until == nil && !slices.Contains(h.proof.corrected, string(n.Key()))
}

// mixesChanges reports whether a step would bring a new change to a healthy host that still awaits a correction. The
// host's test waits for that correction, which may wait for other hosts, so they would get the new change untested.
func (p *proof) mixesChanges(n *task) bool {
	return n.state == ready && n.needsSlot() && n.until == nil && !n.target.suspect() &&
		!slices.Contains(p.steps, n.Key()) && slices.ContainsFunc(p.remedies, p.corrects)
}

// unblockProofs handles an inherited proof whose remedies cannot start, and reports whether there was one. If a remedy
// repeats a step of the suspect change, the cluster file has changed since, and other hosts may receive it first.
// Otherwise the host is tested as it is.
func (e *execution) unblockProofs() bool {
	for _, h := range e.untested {
		p := h.proof
		if !p.awaitsRemedies() {
			continue
		}
		p.testsFirst = slices.ContainsFunc(p.remedies, p.mixesChanges)
		if !p.testsFirst && !p.yields && slices.ContainsFunc(p.remedies, p.corrects) {
			p.yields = true
		} else {
			p.remedies = nil
		}
		return true
	}
	return false
}

// proofsDue reports whether a changed host has not been tested.
func (e *execution) proofsDue() bool {
	return slices.ContainsFunc(e.untested, func(h *hostState) bool { return h.proof.due })
}
