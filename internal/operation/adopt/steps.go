package adopt

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// applyRound holds the round of an ordinary apply, from which the stages take their steps.
type applyRound struct {
	engine.Snapshot
	engine.Round
	bundle *bundle.Bundle
	// absent collects an error for each required step that the round lacks.
	absent []error
}

// step returns a required step for editing. If the round lacks it, the result is empty and err reports that.
func (w *applyRound) step(target string, key plan.Key) *plan.Step { return w.stepIf(true, target, key) }

// stepIf is like step, for a step that only some hosts have.
func (w *applyRound) stepIf(required bool, target string, key plan.Key) *plan.Step {
	if s := plan.Find(w.Steps, target, key); s != nil {
		return s
	}
	if required {
		w.absent = append(w.absent,
			fmt.Errorf("internal error, please report it: %s cannot be taken over without the step %q", target, key))
	}
	return &plan.Step{}
}

// err returns an error if a required step was absent. An ordering or a quorum check would otherwise vanish silently.
func (w *applyRound) err() error {
	if len(w.blockers()) > 0 {
		return nil // the findings explain why steps are missing
	}
	return cmp.Or(w.absent...)
}

// blockers returns the blocking findings. The user has seen the others in the preview.
func (w *applyRound) blockers() []plan.Finding {
	return lists.Filter(w.Findings, plan.Finding.Blocks)
}

func (w *applyRound) executor() string { return component.Executor(w.Cluster, w.Hosts) }

func (w *applyRound) api(from string) kubeapi.API {
	return kubeapi.API{Servers: w.Cluster.APIServers(from)}
}

// objects returns the API objects of the cluster's components.
func (w *applyRound) objects() (refs []kube.Ref) {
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
		if other.StepID != (plan.StepID{}) {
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

// resourcesNamed returns the resources of a step that have one of the given names.
func resourcesNamed(s *plan.Step, names ...string) []resource.Resource {
	return lists.Filter(s.Resources, func(r resource.Resource) bool { return slices.Contains(names, r.ID().Name) })
}

// subset returns the selected steps, without their prerequisites on omitted steps. An omitted step counts as done,
// because kubeadm's services still run in its place.
func subset(steps []plan.Step, selected map[plan.StepID]bool) []plan.Step {
	steps = lists.Filter(steps, func(s plan.Step) bool { return selected[s.StepID] })
	for i := range steps {
		var prerequisites []plan.Prerequisite
		for _, prerequisite := range steps[i].Requires {
			// A prerequisite needs a number of the steps in Of, such as a quorum. Each omitted step lowers that number.
			kept := lists.Filter(prerequisite.Of, func(id plan.StepID) bool { return selected[id] })
			omitted := len(prerequisite.Of) - len(kept)
			if needed := prerequisite.Needed() - omitted; needed > 0 {
				prerequisite.Of = kept
				prerequisite.AtLeast = needed
				prerequisites = append(prerequisites, prerequisite)
			}
		}
		steps[i].Requires = prerequisites
	}
	return steps
}
