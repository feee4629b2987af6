package engine

import (
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// limitCustomResourceWaits makes an entry wait for its custom resources only if it changes, or if an entry that comes
// after it is not installed yet. Some custom resources never become ready, which must not fail every apply.
func limitCustomResourceWaits(p *plan.Plan) {
	waits := map[plan.StepID]bool{}
	for _, s := range p.Steps {
		waits[s.StepID] = waits[s.StepID] || len(s.Changes) > 0
		if !appliesEntry(s.Step) || !slices.ContainsFunc(s.Changes, creates) {
			continue
		}
		for _, c := range s.Requires {
			for _, id := range c.Of {
				waits[id] = true
			}
		}
	}

	for i, s := range p.Graph {
		if !waits[s.StepID] {
			p.Graph[i].Ensures = lists.Map(s.Ensures, withoutCustomResources)
		}
	}

	var kept []plan.StepChange
	for _, s := range p.Steps {
		if !waits[s.StepID] {
			s.Ensures = lists.Map(s.Ensures, withoutCustomResources)
			// An entry has one probe, which checks the custom resources last.
			if len(s.Unhealthy) == 1 && s.Unhealthy[0].Reason == condition.Unreconciled {
				s.Unhealthy = nil
				s.Escalations = nil
			}
		}
		if s.HasWork() || isStuck(&s) || len(s.Notes) > 0 {
			kept = append(kept, s)
		}
	}

	p.Steps = kept
}

func withoutCustomResources(p resource.Probe) resource.Probe {
	if custom, ok := p.(resource.CustomResourceProbe); ok {
		return custom.WithoutCustomResources()
	}
	return p
}
