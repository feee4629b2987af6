package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// OfApplications returns the plan of application steps, from the differences of each step. The steps may require steps
// of the cluster, so the plan cannot run by itself; see Plan.NextApplications. The removals in a difference follow its
// step.
func OfApplications(steps []Step, findings []Finding, found map[StepID]Difference) *Plan {
	p := &Plan{Graph: slices.Clone(steps), Problems: slices.Clone(findings)}
	for _, s := range steps {
		p.Steps = append(p.Steps, found[s.StepID].steps...)
		for _, w := range found[s.StepID].warnings {
			w.Application = s.Application
			p.Problems = append(p.Problems, w)
		}
		if replaced := found[s.StepID].removals; len(replaced) > 0 {
			p.remove(Step{StepID: StepID{s.Host, "cleanup after " + s.Name}, Application: s.Application,
				Order: Order{Requires: []Condition{After(s.StepID)}}}, replaced, nil, nil)
		}
	}
	return p
}

// With returns the plan that users see: the cluster's plan p, followed by the plan of the applications.
func (p *Plan) With(applications *Plan) *Plan {
	all := *p
	all.Steps = append(slices.Clip(p.Steps), applications.Steps...)
	all.Problems = append(slices.Clip(p.Problems), applications.Problems...)
	all.Graph = append(slices.Clip(p.Graph), applications.Graph...)
	return &all
}

// WithoutApplications returns the plan without the steps and findings of manifests and charts.
func (p *Plan) WithoutApplications() *Plan {
	own := *p
	own.Steps = slices.DeleteFunc(slices.Clone(p.Steps), func(s StepChange) bool { return s.Application != "" })
	own.Problems = slices.DeleteFunc(slices.Clone(p.Problems), func(f Finding) bool { return f.Application != "" })
	own.Graph = slices.DeleteFunc(slices.Clone(p.Graph), func(s Step) bool { return s.Application != "" })
	return &own
}

// AppliesEntry reports whether the step belongs to a single manifest or chart.
func (s Step) AppliesEntry() bool { return s.Application != "" && s.Application != s.Name }

// stuck reports whether the step cannot start, because a resource is blocked or could not be observed.
func (s *StepChange) stuck() bool { return len(s.Unknown)+len(s.Blocked) > 0 }

// unfinished returns the steps that have work or cannot start.
func (p *Plan) unfinished() map[StepID]*StepChange {
	left := map[StepID]*StepChange{}
	for i := range p.Steps {
		if s := &p.Steps[i]; s.Work() || s.stuck() {
			left[s.StepID] = s
		}
	}
	return left
}

// BlockedApplications returns the reason for each unfinished step of p, a plan of applications, that must not run. A
// finding about an application blocks all its steps. The cluster's plan may block the host of a step.
func (p *Plan) BlockedApplications(cluster *Plan) map[StepID]error {
	byName := map[string]error{}
	for _, f := range p.Problems {
		if f.Blocks {
			byName[f.Application] = errors.Join(byName[f.Application], errors.New(f.String()))
		}
	}
	blocked, hosts, left := map[StepID]error{}, cluster.BlockedHosts(), p.unfinished()
	for _, s := range p.Graph {
		switch why := cmp.Or(hosts[""], hosts[s.Host], cluster.Missing[s.Host]); {
		case byName[s.Application] != nil:
			blocked[s.StepID] = byName[s.Application]
		case s.Unavailable(), why != "" && left[s.StepID] != nil:
			blocked[s.StepID] = fmt.Errorf("not started on %s: %s", s.Host, cmp.Or(why, "the host is blocked"))
		}
	}
	return blocked
}

// NextApplications returns the plan of the application steps of p that run next, or nil if none can. The ended map
// holds the steps that must not run again, with the error of those that failed. The cluster's plan tells which other
// prerequisites are met: its steps with work left count as failed.
//
// A step is left out until the application steps that it requires have ended, so that it can be observed again after
// them. A step that cannot start is left out while others can, because they may create what it lacks. Steps that serve
// several entries go first, so that the entries which need them do not wait for the timeouts of those that do not.
func (p *Plan) NextApplications(cluster *Plan, ended map[StepID]error) (*Plan, error) {
	left := p.unfinished()
	for id := range ended {
		delete(left, id)
	}
	later := dependents(p.Graph, left)
	var shared, entries, stuck []StepChange
	for _, s := range p.Graph {
		switch c := left[s.StepID]; {
		case c == nil || later[s.StepID]:
		case c.stuck():
			stuck = append(stuck, *c)
		case s.AppliesEntry():
			entries = append(entries, *c)
		default:
			shared = append(shared, *c)
		}
	}
	next := &Plan{Hosts: cluster.Hosts, Groups: cluster.Groups, Failed: cluster.failures()}
	for _, steps := range [][]StepChange{shared, entries, stuck} {
		if len(next.Steps) == 0 {
			next.Steps = steps
		}
	}
	if len(next.Steps) == 0 {
		return nil, nil
	}
	for _, s := range slices.Concat(cluster.Graph, p.Graph) {
		if ended[s.StepID] != nil {
			next.Failed[s.StepID] = fmt.Errorf("%s was not applied", s.Name)
		}
		// Only the order is needed. The steps that run have their resources in next.Steps.
		step := Step{StepID: s.StepID, Order: Order{Requires: s.Requires}}
		if s.Application != "" {
			step, step.Resources = s, nil
		}
		next.Graph = append(next.Graph, step)
	}
	if err := Check(next.Graph, next.Groups); err != nil {
		return nil, fmt.Errorf("internal error, please report it: invalid steps: %w", err)
	}
	return next, nil
}

// failures returns the reason for each step of the plan that is not known to be done.
func (p *Plan) failures() map[StepID]error {
	failed, left := map[StepID]error{}, p.unfinished()
	for _, s := range p.Graph {
		if _, missing := p.Missing[s.Host]; missing {
			failed[s.StepID] = fmt.Errorf("%s is unreachable", s.Host)
		} else if s.Unavailable() || left[s.StepID] != nil {
			failed[s.StepID] = fmt.Errorf("step %q is not done on %s", DisplayName(s.Name), s.Host)
		}
	}
	return failed
}

// dependents returns the steps that require one of the given steps, directly or indirectly.
func dependents(steps []Step, of map[StepID]*StepChange) map[StepID]bool {
	requiredBy := map[StepID][]StepID{}
	for _, s := range steps {
		for _, c := range s.Requires {
			for _, id := range c.Of {
				requiredBy[id] = append(requiredBy[id], s.StepID)
			}
		}
	}
	var queue []StepID
	for id := range of {
		queue = append(queue, requiredBy[id]...)
	}
	found := map[StepID]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if id := queue[0]; !found[id] {
			found[id], queue = true, append(queue, requiredBy[id]...)
		}
	}
	return found
}
