package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// appliesEntry reports whether the step belongs to a single manifest or chart.
func appliesEntry(s plan.Step) bool { return s.Application != "" && !s.Shared }

func creates(c plan.ResourceChange) bool { return c.Action == plan.Create }

// isStuck reports whether the step cannot start, because a resource is blocked or could not be observed.
func isStuck(s *plan.StepChange) bool { return len(s.Unknown)+len(s.Blocked) > 0 }

// unfinished returns the steps that have work or cannot start.
func unfinished(p *plan.Plan) map[plan.StepID]*plan.StepChange {
	left := map[plan.StepID]*plan.StepChange{}
	for i := range p.Steps {
		if s := &p.Steps[i]; s.HasWork() || isStuck(s) {
			left[s.StepID] = s
		}
	}
	return left
}

// blockedSteps returns the reason for each unfinished step of p, a plan of applications, that must not run. A
// finding about an application blocks all its steps. The cluster's plan may block the host of a step.
func blockedSteps(p, cluster *plan.Plan) map[plan.StepID]error {
	byApplication := map[string]error{}
	for _, f := range p.Problems {
		if f.Blocks() {
			byApplication[f.Application] = errors.Join(byApplication[f.Application], errors.New(f.String()))
		}
	}

	blocked := map[plan.StepID]error{}
	blockedHosts := cluster.BlockedHosts()
	pending := unfinished(p)
	for _, s := range p.Graph {
		// The key "" blocks the whole cluster.
		hostReason := cmp.Or(blockedHosts[""], blockedHosts[s.Host], cluster.Missing[s.Host])
		pendingOnBlockedHost := hostReason != "" && pending[s.StepID] != nil
		switch {
		case byApplication[s.Application] != nil:
			blocked[s.StepID] = byApplication[s.Application]
		case s.Unavailable(), pendingOnBlockedHost: // an unavailable step is one whose resources could not be computed
			blocked[s.StepID] = fmt.Errorf("not started on %s: %s", s.Host, cmp.Or(hostReason, "the host is blocked"))
		}
	}
	return blocked
}

// nextRound returns the plan of the application steps of p that run next, or nil if none can. The cluster's plan tells
// which other prerequisites are met: its steps with work left count as failed.
func (r *applicationRun) nextRound(p *plan.Plan) (*plan.Plan, error) {
	clusterPlan := r.x.latest.plan
	ended := r.ended
	pending := unfinished(p)
	for id := range ended {
		delete(pending, id)
	}

	failed := undoneSteps(clusterPlan)
	maps.Copy(failed, r.failedByProviders())

	// An installed application may be corrected even in an unhealthy cluster, unless this run has changed a provider:
	// an application that the cluster itself requires.
	graph := p.Graph
	switch {
	case len(r.changedProviders()) == 0:
		graph = allowCorrections(graph, pending, failed)
	case r.x.onlyUnhealthy:
		// The changed provider has probably made the cluster fail its checks. Count the cluster's steps that require a
		// provider as failed, so that the applications which come after them stay unchanged.
		for id := range r.x.latest.held.awaited {
			failed[id] = cmp.Or(failed[id], errors.New("the cluster failed its checks"))
		}
	}

	next := &plan.Plan{Hosts: clusterPlan.Hosts, Groups: clusterPlan.Groups, Failed: failed,
		Steps: stepsToRunNext(graph, pending)}
	if len(next.Steps) == 0 {
		return nil, nil
	}

	// The graph includes the cluster's steps, because application steps require them.
	for _, s := range slices.Concat(clusterPlan.Graph, graph) {
		if ended[s.StepID] != nil {
			next.Failed[s.StepID] = fmt.Errorf("%s was not applied", s.Name)
		}
		// Only the order is needed. The steps that run have their resources in next.Steps.
		step := plan.Step{StepID: s.StepID, Order: plan.Order{Requires: s.Requires}}
		if s.Application != "" {
			step = s
			step.Resources = nil
		}
		next.Graph = append(next.Graph, step)
	}

	if err := plan.Check(next.Graph, next.Groups); err != nil {
		return nil, fmt.Errorf("internal error, please report it: invalid steps: %w", err)
	}
	return next, nil
}

// stepsToRunNext selects the pending application steps of the next round, in the order of graph.
//
// A step is left out until the application steps that it requires have ended, so that it can be observed again after
// them. A step that cannot start is left out while others can, because they may create what it lacks. Steps that serve
// several entries go first, so that the entries which need them do not wait for the timeouts of those that do not.
func stepsToRunNext(graph []plan.Step, pending map[plan.StepID]*plan.StepChange) []plan.StepChange {
	waiting := plan.NewGraph(graph).Dependents(slices.Collect(maps.Keys(pending))...)
	var shared, entries, stuck []plan.StepChange
	for _, s := range graph {
		switch change := pending[s.StepID]; {
		case change == nil || waiting[s.StepID]: // nothing to do, or not yet
		case isStuck(change):
			stuck = append(stuck, *change)
		case appliesEntry(s):
			entries = append(entries, *change)
		default:
			shared = append(shared, *change)
		}
	}

	switch {
	case len(shared) > 0:
		return shared
	case len(entries) > 0:
		return entries
	}
	return stuck
}

// allowCorrections lets installed applications be updated although the cluster is unhealthy. It returns the steps
// without the prerequisites that only a first installation needs.
//
// It also deletes from pending each step that only waits for readiness while such a prerequisite has failed. That step
// would otherwise hold back the update of an application that comes after it.
func allowCorrections(steps []plan.Step, pending map[plan.StepID]*plan.StepChange, failed map[plan.StepID]error,
) []plan.Step {
	toInstall := func(c plan.Prerequisite) bool { return c.ToInstall }
	unmet := func(c plan.Prerequisite) bool {
		return c.ToInstall && slices.ContainsFunc(c.Of, func(id plan.StepID) bool { return failed[id] != nil })
	}
	steps = slices.Clone(steps)
	for i, s := range steps {
		change := pending[s.StepID]
		if change != nil && slices.ContainsFunc(change.Changes, creates) {
			continue // the step installs something, so it keeps all its prerequisites
		}
		onlyWaits := change != nil && len(change.Changes) == 0 && !isStuck(change)
		if onlyWaits && slices.ContainsFunc(s.Requires, unmet) {
			delete(pending, s.StepID)
		}
		steps[i].Requires = slices.DeleteFunc(slices.Clone(s.Requires), toInstall)
	}
	return steps
}

// undoneSteps returns the reason for each step of the plan that is not known to be done.
func undoneSteps(p *plan.Plan) map[plan.StepID]error {
	failed := map[plan.StepID]error{}
	left := unfinished(p)
	for _, s := range p.Graph {
		if _, missing := p.Missing[s.Host]; missing {
			failed[s.StepID] = fmt.Errorf("%s is unreachable", s.Host)
		} else if s.Unavailable() || left[s.StepID] != nil {
			failed[s.StepID] = fmt.Errorf("step %q is not done%s", stepname.Display(s.Name), s.About().On(s.Host))
		}
	}
	return failed
}
