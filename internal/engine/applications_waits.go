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
	waits := stepsThatWait(p)
	for i, s := range p.Graph {
		if !waits[s.StepID] {
			p.Graph[i].Ensures = lists.Map(s.Ensures, withoutCustomResources)
		}
	}

	var kept []plan.StepChange
	for _, s := range p.Steps {
		if !waits[s.StepID] {
			s = withoutCustomResourceWait(s)
		}
		// Drop a step that was in the plan only to wait for its custom resources.
		if s.HasWork() || isStuck(&s) || len(s.Notes) > 0 {
			kept = append(kept, s)
		}
	}
	p.Steps = kept
}

// stepsThatWait returns the steps that must wait until their custom resources are ready: the steps that have changes,
// and the prerequisites of a manifest or chart that is being installed, which means that it creates something.
func stepsThatWait(p *plan.Plan) map[plan.StepID]bool {
	waits := map[plan.StepID]bool{}
	for _, s := range p.Steps {
		if len(s.Changes) > 0 {
			waits[s.StepID] = true
		}
		if !appliesEntry(s.Step) || !slices.ContainsFunc(s.Changes, creates) {
			continue
		}
		for _, required := range s.Requires {
			for _, id := range required.Of {
				waits[id] = true
			}
		}
	}
	return waits
}

// withoutCustomResourceWait returns a step that neither waits for its custom resources nor is unhealthy because of
// them.
func withoutCustomResourceWait(s plan.StepChange) plan.StepChange {
	s.Ensures = lists.Map(s.Ensures, withoutCustomResources)
	// An entry has one probe, which checks the custom resources last.
	if len(s.Unhealthy) == 1 && s.Unhealthy[0].Reason == condition.Unreconciled {
		s.Unhealthy = nil
		s.Escalations = nil
	}
	return s
}

func withoutCustomResources(p resource.Probe) resource.Probe {
	if custom, ok := p.(resource.CustomResourceProbe); ok {
		return custom.WithoutCustomResources()
	}
	return p
}
