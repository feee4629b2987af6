package plan_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

func TestAnnouncement(t *testing.T) {
	stale := etcdmember.StaleData{DataDir: "/var/lib/etcd"}
	step := plan.Step{StepID: id("m1", "etcd"), Resources: []resource.Resource{stale}}
	leaving := step
	leaving.Leaves = "m1"
	reset := plan.Step{StepID: id("m1", "reset"), Disruption: plan.Disruption{Leaves: "m1"}, Action: plan.Reset{}}
	change := func(s plan.Step, r resource.ID) []plan.StepChange {
		return []plan.StepChange{{Step: s, Changes: []plan.ResourceChange{{Resource: r}}}}
	}
	unknown := []plan.StepChange{{Step: step, Unknown: []plan.Remark{{Resource: stale.ID()}}}}
	warning := []plan.Finding{{Host: "m1", Severity: plan.Risky}}

	cleanup := change(plan.Step{StepID: id("m1", plan.CleanUp), Phase: plan.CleanupPhase}, plantest.Config.ID())
	for _, c := range []struct {
		name      string
		first     plan.Plan
		later     []plan.StepChange
		announced bool
	}{
		{"the change was shown", plan.Plan{Steps: change(step, stale.ID())}, change(step, stale.ID()), true},
		{"the change is harmless", plan.Plan{}, change(step, plantest.Config.ID()), true},
		{"the change is new", plan.Plan{}, change(step, stale.ID()), false},
		{"its host had an unrelated warning", plan.Plan{Problems: warning}, change(step, stale.ID()), false},
		{"the resource was unknown", plan.Plan{Steps: unknown}, change(step, stale.ID()), false},
		{"the resource was unknown, with a warning", plan.Plan{Steps: unknown, Problems: warning},
			change(step, stale.ID()), true},
		{"its host is being removed", plan.Plan{Graph: []plan.Step{leaving}, Problems: warning},
			change(leaving, stale.ID()), true},
		{"its host's reset was shown",
			plan.Plan{Graph: []plan.Step{leaving, reset}, Steps: change(reset, plantest.Config.ID())},
			change(leaving, stale.ID()), true},
		{"its host's removal was not shown", plan.Plan{Graph: []plan.Step{leaving, reset}},
			change(leaving, stale.ID()), false},
		{"a cleanup that follows a stage", plan.Plan{}, cleanup, true},
		{"a cleanup that was withheld",
			plan.Plan{Graph: []plan.Step{{StepID: id("m1", "incomplete"), Action: plan.Incomplete{}}}}, cleanup, false},
	} {
		if got := c.first.Announcement().Exceeded(&plan.Plan{Steps: c.later}); (len(got) == 0) != c.announced {
			t.Errorf("%s: Exceeded() = %v; want findings: %t", c.name, got, !c.announced)
		}
	}
}
