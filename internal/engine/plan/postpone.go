package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Postpone returns a plan without the work of the selected steps, and of all steps that cannot start before them. A
// host for which inTurn reports true counts as out of service if its drain is postponed.
func (p *Plan) Postpone(selected func(Step) bool, inTurn func(host string) bool) *Plan {
	roots := lists.Map(lists.Filter(p.Graph, selected), func(s Step) StepID { return s.StepID })
	later := NewGraph(p.Graph).WithBlocked(roots...)
	isLater := func(id StepID) bool { return later[id] }
	rest := *p
	rest.Steps = nil
	rest.Graph = slices.Clone(p.Graph)
	rest.Failed = map[StepID]error{}
	maps.Copy(rest.Failed, p.Failed)
	for _, s := range p.Steps {
		if !later[s.StepID] {
			rest.Steps = append(rest.Steps, s)
		} else if len(s.Unhealthy)+len(s.Unknown)+len(s.Blocked) > 0 { // a broken host still counts against quorums
			rest.Failed[s.StepID] = fmt.Errorf("%s is unhealthy", s.Display())
		}
	}

	for i := range rest.Graph {
		s := &rest.Graph[i]
		if later[s.StepID] {
			if s.Drains() && inTurn(s.TargetHost()) {
				rest.Failed[s.StepID] = fmt.Errorf("%s may still be drained", s.TargetHost())
			}
			continue
		}

		// A postponed step must not count as done for a step that needs only some of its prerequisites.
		s.Requires = slices.Clone(s.Requires)
		for j, c := range s.Requires {
			if slices.ContainsFunc(c.Of, isLater) {
				s.Requires[j].Of = slices.DeleteFunc(slices.Clone(c.Of), isLater)
			}
		}
	}
	return &rest
}

// Drains reports whether the step takes its host out of service until a later step.
func (s Step) Drains() bool { return s.Until != StepID{} }
