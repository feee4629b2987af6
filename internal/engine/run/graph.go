package run

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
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
	// uncordons reports whether the step ends the disruption that a drain started.
	uncordons bool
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
	// reliesOn lists the earlier steps on this host that were healthy, but unfinished, when this step became ready.
	reliesOn []*task
	// after names the prerequisite step that finished last.
	after  string
	needs  []need
	blocks []*task // steps that wait for this step, or for one that relies on it
	// ends lists finished steps, such as drains, whose hosts count as disrupted until this step has ended.
	ends []*task
}

func newExecution(p *plan.Plan, o Options) *execution {
	e := &execution{o: o, rules: startRules(), tasks: map[plan.StepID]*task{}, groups: map[string]*group{},
		hosts: map[string]*hostState{}, gate: gate{services: map[string]*service{}},
		updates: make(chan stepUpdate), checkEnds: make(chan checkEnd), turnEnds: make(chan turnEnd),
		drains: drainQueue{ends: make(chan examination), parks: make(chan parkedDrain),
			skipped: p.Skipped.Hosts()}}
	e.addSteps(p)
	e.linkSteps()
	e.addGroups(p)

	for _, n := range e.order {
		e.addDisruption(n)
		e.addEviction(n)
		if n.state == waiting && n.Scope() != plan.ClusterScope {
			n.target.steps = append(n.target.steps, n)
			n.target.sick = n.target.sick || (!n.resumed() && n.isVital() && len(n.change.Unhealthy) > 0)
		}
	}

	e.leader = newLeader(e.order)
	e.inheritChecks()
	e.initPacer(p)
	return e
}

// addSteps adds all steps of a plan, each in its initial state.
func (e *execution) addSteps(p *plan.Plan) {
	changes := map[plan.StepID]*plan.StepChange{}
	for i := range p.Steps {
		changes[p.Steps[i].StepID] = &p.Steps[i]
	}

	blocked := p.BlockedHosts()
	unobserved := p.Unobserved()
	for i := range p.Graph {
		s := &p.Graph[i]
		n := &task{Step: s, state: idle, target: e.host(s.TargetHost())}
		c := changes[s.StepID]
		why, missing := unobserved[s.Host]
		switch {
		case p.Failed[s.StepID] != nil:
			n.state = failed
			n.reportedByPlan = true
			n.err = p.Failed[s.StepID]
		case missing:
			n.state = failed
			n.reportedByPlan = true
			n.err = fmt.Errorf("%s is unreachable: %s", s.Host, why)
		case blocked[""] != "":
			n.state = failed
			n.reportedByPlan = true
			n.err = errors.New(blocked[""])
		case s.Unavailable(), blocked[s.Host] != "" && c != nil && c.HasWork():
			n.state = failed
			n.reportedByPlan = true
			n.err = fmt.Errorf("%s is blocked: %s", s.Host, blocked[s.Host])
		case c == nil:
		case len(c.Blocked) > 0:
			n.state = failed
			n.err = fmt.Errorf("%s: %s", c.Blocked[0].Resource, c.Blocked[0].Text)
			if c.BlockedForNow {
				n.err = BlockedForNowError{n.err}
			}
		case len(c.Unknown) > 0:
			n.state = failed
			n.err = fmt.Errorf("%s: %w: %s", c.Unknown[0].Resource, ErrUnknown, c.Unknown[0].Text)
		case c.HasWork():
			n.state = waiting
			n.change = c
		}

		e.tasks[s.StepID] = n
		e.order = append(e.order, n)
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

// addDisruption connects a step with its groups, and with the steps whose services it interrupts.
func (e *execution) addDisruption(n *task) {
	for _, name := range n.Groups() {
		if g := e.groups[name]; g != nil {
			n.groups = append(n.groups, g)
		}
	}

	e.joinRollout(n)
	for _, id := range append([]plan.StepID{n.Until}, n.Inherited.From...) {
		if other := e.tasks[id]; other != nil {
			n.affects = append(n.affects, other)
		}
	}

	// A node that a user or an earlier run already drained still counts against its group's limit of disrupted
	// hosts, because the steps after the drain disrupt it.
	n.until = e.tasks[n.Until]
	if n.until != nil {
		n.until.uncordons = true
		if n.state == idle && n.until.state == waiting {
			n.state = waiting
		}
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
