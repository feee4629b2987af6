package plan

import (
	"slices"
)

// OfApplications returns the plan of application steps, from the differences of each step. The steps may require steps
// of the cluster, so the plan cannot run by itself. If a step leaves orphaned resources, a cleanup step follows it.
func OfApplications(steps []Step, findings []Finding, differences map[StepID]Difference) *Plan {
	p := &Plan{Graph: slices.Clone(steps), Problems: slices.Clone(findings)}
	for _, s := range steps {
		p.Steps = append(p.Steps, differences[s.StepID].steps...)
		for _, w := range differences[s.StepID].warnings {
			w.Application = s.Application
			p.Problems = append(p.Problems, w)
		}
		if orphans := differences[s.StepID].removals; len(orphans) > 0 {
			cleanup := Step{
				StepID:      StepID{Host: s.Host, Name: "cleanup after " + s.Name},
				Application: s.Application,
				Order:       Order{Requires: []Prerequisite{After(s.StepID)}},
			}
			p.addSimpleRemoval(cleanup, orphans)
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

// WithoutApplications returns the plan without the steps and findings of applications.
func (p *Plan) WithoutApplications() *Plan {
	own := *p
	own.Steps = slices.DeleteFunc(slices.Clone(p.Steps), func(s StepChange) bool { return s.Application != "" })
	own.Problems = slices.DeleteFunc(slices.Clone(p.Problems), func(f Finding) bool { return f.Application != "" })
	own.Graph = slices.DeleteFunc(slices.Clone(p.Graph), func(s Step) bool { return s.Application != "" })
	return &own
}
