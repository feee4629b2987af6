package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Postpone returns a plan without the work of the selected steps, and of all steps that cannot start before them. The
// function inTurn reports whether a rollout has already taken a host out of service. If the drain of such a host is
// postponed, the host goes on counting as out of service.
func (p *Plan) Postpone(selected func(Step) bool, inTurn func(host string) bool) *Plan {
	roots := lists.Map(lists.Filter(p.Graph, selected), func(s Step) StepID { return s.StepID })
	postponed := NewGraph(p.Graph).WithBlocked(roots...)
	isPostponed := func(id StepID) bool { return postponed[id] }
	remaining := *p
	remaining.Steps = nil
	remaining.Graph = slices.Clone(p.Graph)
	remaining.Failed = map[StepID]error{}
	maps.Copy(remaining.Failed, p.Failed)
	for _, s := range p.Steps {
		if !postponed[s.StepID] {
			remaining.Steps = append(remaining.Steps, s)
		} else if len(s.Unhealthy)+len(s.Unknown)+len(s.Blocked) > 0 {
			// Mark the step as failed, or the run would count its broken host as healthy when it checks quorums.
			remaining.Failed[s.StepID] = fmt.Errorf("%s is unhealthy", s.Display())
		}
	}

	for i := range remaining.Graph {
		s := &remaining.Graph[i]
		if postponed[s.StepID] {
			if s.Drains() && inTurn(s.TargetHost()) { // a failed step makes its host count as out of service
				remaining.Failed[s.StepID] = fmt.Errorf("%s may still be drained", s.TargetHost())
			}
			continue
		}

		// A postponed step must not count as done for a step that needs only some of its prerequisites.
		s.Requires = slices.Clone(s.Requires)
		for j, required := range s.Requires {
			if slices.ContainsFunc(required.Of, isPostponed) {
				s.Requires[j].Of = slices.DeleteFunc(slices.Clone(required.Of), isPostponed)
			}
		}
	}
	return &remaining
}

// Drains reports whether the step takes its host out of service until a later step.
func (s Step) Drains() bool { return s.Until != StepID{} }
