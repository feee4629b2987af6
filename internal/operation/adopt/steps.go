package adopt

import (
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// applyRound holds the round of an ordinary apply, from which the stages take their steps.
type applyRound struct {
	engine.Snapshot
	engine.Round
	bundle *bundle.Bundle
}

// step returns a step for editing. If the round lacks it, the result is empty and not part of the round;
// checkSteps lists the steps that must exist.
func (w applyRound) step(host, name string) *plan.Step {
	for i := range w.Steps {
		if s := &w.Steps[i]; s.Host == host && s.Name == name {
			return s
		}
	}
	return &plan.Step{}
}

// blockers returns the blocking findings. The user has seen the others in the preview.
func (w applyRound) blockers() []plan.Finding {
	return lists.Filter(w.Findings, func(f plan.Finding) bool { return f.Blocks })
}

func (w applyRound) executor() string { return component.Executor(w.Cluster, w.Hosts) }

func (w applyRound) api(from string) kubeapi.API {
	return kubeapi.API{Servers: w.Cluster.APIServers(from)}
}

// objects returns the API objects of the cluster's components.
func (w applyRound) objects() (refs []kube.Ref) {
	for _, s := range w.Steps {
		refs = append(refs, lists.Map(resourcesOf[kubeapi.Object](s), kubeapi.Object.Ref)...)
	}
	return refs
}

func newStep(host, name string, resources ...resource.Resource) plan.Step {
	return plan.Step{StepID: plan.StepID{Host: host, Name: name}, Resources: resources}
}

// require makes a step wait for others. It ignores empty ones.
func require(s *plan.Step, others ...plan.Step) {
	s.Requires = slices.Clip(s.Requires)
	for _, other := range others {
		if other.Name != "" {
			s.Requires = append(s.Requires, plan.After(other.StepID))
		}
	}
}

func resourcesOf[T resource.Resource](s plan.Step) (list []T) {
	for _, r := range s.Resources {
		if typed, is := r.(T); is {
			list = append(list, typed)
		}
	}
	return list
}

// named returns the resources of a step that have one of the given names.
func named(s *plan.Step, names ...string) []resource.Resource {
	return lists.Filter(s.Resources, func(r resource.Resource) bool { return slices.Contains(names, r.ID().Name) })
}

// subset returns the selected steps. Their other prerequisites count as done, because kubeadm's services run there.
func subset(steps []plan.Step, selected map[plan.StepID]bool) []plan.Step {
	steps = lists.Filter(steps, func(s plan.Step) bool { return selected[s.StepID] })
	for i := range steps {
		var conditions []plan.Prerequisite
		for _, c := range steps[i].Requires {
			kept := lists.Filter(c.Of, func(id plan.StepID) bool { return selected[id] })
			if needed := c.Needed() - (len(c.Of) - len(kept)); needed > 0 {
				c.Of, c.AtLeast = kept, needed
				conditions = append(conditions, c)
			}
		}
		steps[i].Requires = conditions
	}
	return steps
}
