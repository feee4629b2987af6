package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// state is the state of a step during a run.
type state int

const (
	idle state = iota // the step has no changes, but its prerequisites have not finished
	waiting
	ready // the step's prerequisites are met
	running
	done
	failed
	skipped
)

// task is a step and its state during a run.
type task struct {
	*plan.Step
	change *plan.StepChange // nil if the step has nothing to do
	groups []*group
	target *hostState // the record of Step.Member
	// rollout is the group in which the step takes its turn if it rolls (plan.StepChange.Rolls), and nil otherwise.
	rollout *group
	// wasUnhealthy reports whether the plan found the host of a rolling step unhealthy in any group.
	wasUnhealthy bool
	// unproven reports whether no Pod could test the step's host.
	unproven bool
	state    state
	err      error
	// upstreamFailure is the failure, if any, of an indirect prerequisite of this step. The step is done, or may run,
	// despite that failure.
	upstreamFailure *becauseError
	// until is the step that ends the disruption which this step starts (Step.Until). The field affects lists that step
	// and the steps whose services this step interrupts (Step.Inherited).
	until   *task
	affects []*task
	// endsPlannedDrain reports whether the step ends the disruption that a drain in this plan started.
	endsPlannedDrain bool
	// eviction is not nil if the step evicts Pods.
	eviction *eviction
	// examined is true while the scheduler finds out whether the step may start; see startGuard and examineDrain.
	examined bool
	// admitted reports whether the step passed the check that it leaves enough healthy replicas of each service.
	admitted bool
	// reportedByPlan is true if the step failed because the plan already reports its host as unreachable or blocked.
	reportedByPlan bool
	// applied holds the resources that the step has changed. progressed reports whether that set has grown since the
	// connection was last lost. While the step runs, only its goroutine uses these fields.
	applied    map[resource.ID]bool
	progressed bool
	// cancel aborts the step while it runs.
	cancel context.CancelCauseFunc
	// disrupts reports whether the step disrupts a host or service replica that was healthy before.
	disrupts bool
	// healthy reports whether the host of a running step is healthy again, and now only has to stay healthy.
	healthy bool
	// healthySince is the time at which the step's probes began to pass, or zero. Unlike healthy, it ignores Steady.
	healthySince time.Time
	// reliesOn lists the earlier steps on this host that were healthy, but unfinished, when this step became ready.
	reliesOn []*task
	// after names the prerequisite step that finished last.
	after  string
	needs  []need
	blocks []*task // steps that wait for this step, or for one that relies on it
	// slotHolders lists finished steps, such as drains, whose hosts count as disrupted until this step has ended.
	slotHolders []*task
}

// newExecution builds the scheduler's state for a plan: the steps with their dependencies, the disruption groups, and
// the proofs and turns (periods out of service) that earlier runs left open on hosts. It starts nothing.
func newExecution(p *plan.Plan, o Options) *execution {
	e := &execution{o: o, rules: startRules(), tasks: map[plan.StepID]*task{}, groups: map[string]*group{},
		hosts: map[string]*hostState{}, gate: gate{services: map[string]*service{}},
		updates: make(chan stepUpdate), proofEnds: make(chan proofEnd), turnEnds: make(chan turnEnd),
		drains: drainQueue{ends: make(chan examination), parks: make(chan parkedDrain),
			skipped: p.Skipped.Hosts()}}
	e.addSteps(p)
	e.linkSteps()
	e.addGroups(p)

	for _, step := range e.order {
		e.addDisruption(step)
		e.addEviction(step)
		addToHost(step)
	}

	e.leader = newLeader(e.order)
	e.inheritProofs()
	e.initPacer(p)
	return e
}

// addToHost lists a step in the record of its target host, if the step has work on that host or its Node. It marks the
// host as sick if the plan found the step's service or Node unhealthy.
func addToHost(step *task) {
	if step.state == waiting && step.Scope() != plan.ClusterScope {
		step.target.steps = append(step.target.steps, step)
		vitalProbeFails := !step.alreadyDrained() && step.isVital() && len(step.change.Unhealthy) > 0
		step.target.sick = step.target.sick || vitalProbeFails
	}
}

// addSteps adds all steps of a plan, each in its initial state: failed if it cannot be attempted, waiting if it has
// work, and idle otherwise.
func (e *execution) addSteps(p *plan.Plan) {
	changes := map[plan.StepID]*plan.StepChange{}
	for i := range p.Steps {
		changes[p.Steps[i].StepID] = &p.Steps[i]
	}

	blocked := p.BlockedHosts()
	unobserved := p.Unobserved()
	for i := range p.Graph {
		s := &p.Graph[i]
		added := &task{Step: s, state: idle, target: e.host(s.TargetHost())}
		change := changes[s.StepID]
		why, isUnobserved := unobserved[s.Host]
		switch {
		case p.Failed[s.StepID] != nil:
			added.state = failed
			added.reportedByPlan = true
			added.err = p.Failed[s.StepID]
		case isUnobserved:
			added.state = failed
			added.reportedByPlan = true
			added.err = errors.New(why)
		case blocked[""] != "": // a finding blocks the whole cluster
			added.state = failed
			added.reportedByPlan = true
			added.err = errors.New(blocked[""])
		case s.Unavailable(), blocked[s.Host] != "" && change != nil && change.HasWork():
			added.state = failed
			added.reportedByPlan = true
			added.err = fmt.Errorf("%s is blocked: %s", s.Host, blocked[s.Host])
		case change == nil: // nothing to do, so the step stays idle
		case len(change.Blocked) > 0:
			added.state = failed
			added.err = fmt.Errorf("%s: %s", kinds.Display(change.Blocked[0].Resource), change.Blocked[0].Text)
			if change.BlockedForNow {
				added.err = BlockedForNowError{added.err}
			}
		case len(change.Unknown) > 0:
			added.state = failed
			added.err = fmt.Errorf("%s: %w: %s", kinds.Display(change.Unknown[0].Resource), ErrUnknown,
				change.Unknown[0].Text)
		case change.HasWork():
			added.state = waiting
			added.change = change
		}

		e.tasks[s.StepID] = added
		e.order = append(e.order, added)
	}
}

// linkSteps connects each step with its prerequisites.
func (e *execution) linkSteps() {
	for _, n := range e.order {
		for _, c := range n.Requires {
			c := need{Prerequisite: c}
			for _, id := range c.Of {
				other := e.tasks[id]
				c.of = append(c.of, other)
				other.blocks = append(other.blocks, n)
			}
			n.needs = append(n.needs, c)
		}
	}
}

// addGroups adds the disruption groups, with the health that the plan found.
func (e *execution) addGroups(p *plan.Plan) {
	trials := newTrials()
	for _, g := range p.Groups {
		e.groups[g.Name] = newGroup(g, e.o.Broken[g.Name], trials)
	}

	for host := range p.Unobserved() {
		e.markUnreachable(host)
	}
	e.recordPlannedHealth()
	e.forgetRecoveredHosts()
}

// recordPlannedHealth records in each step's group whether the plan found the step's host unhealthy.
func (e *execution) recordPlannedHealth() {
	for _, n := range e.order {
		g := e.groups[n.Group]
		if g == nil {
			continue
		}

		hasFailingProbes := n.change != nil && len(n.change.Unhealthy) > 0
		if n.state == failed || hasFailingProbes {
			g.markUnhealthy(n.TargetHost(), n.Key())
		}

		// A step that has work but no changes only waits for a failing probe. The host already has everything that the
		// step applies, so the step is presumed to have broken it.
		appliedButUnhealthy := n.state == waiting && len(n.change.Changes) == 0
		if appliedButUnhealthy {
			g.trials.recordFailure(n.Key(), n.TargetHost(), g)
		}
	}
}

// forgetRecoveredHosts clears the failures that earlier runs recorded for hosts that are now healthy, and have no work
// left in any disruption group.
func (e *execution) forgetRecoveredHosts() {
	hasWork := map[string]bool{}
	for _, n := range e.order {
		if e.groups[n.Group] != nil && n.state == waiting {
			hasWork[n.TargetHost()] = true
		}
	}

	for _, g := range e.groups {
		g.forgetRecovered(func(host string) bool { return hasWork[host] })
	}
}

// addDisruption connects a step with its disruption groups, and with the steps whose services it interrupts. It also
// connects a drain with the uncordon that ends it, which Step.Until names.
func (e *execution) addDisruption(step *task) {
	for _, name := range step.Groups() {
		if g := e.groups[name]; g != nil {
			step.groups = append(step.groups, g)
		}
	}

	e.joinRollout(step)
	for _, id := range append([]plan.StepID{step.Until}, step.Inherited.From...) {
		if other := e.tasks[id]; other != nil {
			step.affects = append(step.affects, other)
		}
	}

	uncordon := e.tasks[step.Until]
	step.until = uncordon
	if uncordon == nil {
		return
	}
	uncordon.endsPlannedDrain = true

	// If a user or an earlier run has already drained the node, the drain has no work. It is scheduled anyway, so that
	// the node counts against its group's limit of disrupted hosts while the steps after the drain disrupt it.
	if step.state == idle && uncordon.state == waiting {
		step.state = waiting
	}
}

// joinRollout adds a rolling step to its group.
func (e *execution) joinRollout(n *task) {
	g := e.groups[n.Rollout]
	if g == nil || n.change == nil || !n.change.Rolls() {
		return
	}
	n.rollout = g
	if !slices.Contains(n.groups, g) {
		n.groups = append(n.groups, g)
	}
	for _, other := range e.groups {
		n.wasUnhealthy = n.wasUnhealthy || !other.isHealthy(n.TargetHost())
	}
}
