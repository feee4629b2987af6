package plan_test

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestPostponedStepsNeverCountAsDone(t *testing.T) {
	id := func(name string) plan.StepID { return plan.StepID{Host: "m1", Name: name} }
	step := func(name string, after ...plan.Prerequisite) plan.Step {
		return plan.Step{StepID: id(name), Order: plan.Order{Requires: after}}
	}
	both := []plan.StepID{id("drain"), id("free")}
	p := &plan.Plan{Graph: []plan.Step{step("any", plan.Prerequisite{Of: both, AtLeast: 1}),
		step("drain"), step("free"),
		step("all", plan.After(both...)), step("uncordon"), step("broken", plan.After(id("all")))}}
	p.Graph[1].Until = id("uncordon")
	for _, s := range p.Graph {
		p.Steps = append(p.Steps, plan.StepChange{Step: s})
	}

	p.Steps[5].Unhealthy = []plan.Remark{{Text: "down"}}
	for _, inTurn := range []bool{false, true} {
		rest := p.Postpone(plan.Step.Drains, func(string) bool { return inTurn })
		if len(rest.Steps) != 2 || rest.Steps[0].Name != "any" || rest.Steps[1].Name != "free" {
			t.Errorf("got the steps %v, want any and free", rest.Steps)
		}
		if got := rest.Graph[0].Requires[0].Of; !slices.Equal(got, both[1:]) || len(p.Graph[0].Requires[0].Of) != 2 {
			t.Errorf("step any waits for %v, and originally for %v", got, p.Graph[0].Requires[0].Of)
		}
		if rest.Failed[id("broken")] == nil || (rest.Failed[id("drain")] != nil) != inTurn {
			t.Errorf("with an open turn = %t, these steps count as failed: %v", inTurn, rest.Failed)
		}
	}
}
