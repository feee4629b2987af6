package run_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

func failing(steps ...plan.StepID) func(context.Context, plan.StepID) error {
	return func(_ context.Context, s plan.StepID) error {
		if slices.Contains(steps, s) {
			return errors.New("injected failure")
		}
		return nil
	}
}

// A failure propagates through steps that have no changes or are harmless, and stops every dependent step that could do
// harm.
func TestFailurePropagates(t *testing.T) {
	removal := etcdmember.Absent{Name: "m3"}
	for name, c := range map[string]struct {
		step   plan.Step
		change plan.StepChange
		runs   bool
	}{
		"a new file":                {change: adds, runs: true},
		"a restart of what is down": {change: repairs, runs: true},
		"a restart":                 {change: disrupts},
		"a step of a leaving host":  {step: plan.Step{Disruption: plan.Disruption{Leaves: "m3"}}, change: adds},
		"a cleanup": {change: plan.StepChange{
			Changes: []plan.ResourceChange{{Resource: file, Action: plan.Remove}}}},
		"a destructive change that stops nothing": {step: plan.Step{Resources: []resource.Resource{removal}},
			change: plan.StepChange{Changes: []plan.ResourceChange{{Resource: removal.ID(), Action: plan.Update}}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := lab{apply: failing(id("m1", "first"))}
				l.step(plan.Step{StepID: id("m1", "first")}, adds)
				l.steps = append(l.steps, plan.Step{StepID: id("m2", "no-op"),
					Order: plan.Order{Requires: after(id("m1", "first"))}})
				l.step(plan.Step{StepID: id("m2", "harmless"),
					Order: plan.Order{Requires: after(id("m2", "no-op"))}}, adds)
				c.step.StepID = id("m2", "last")
				c.step.Requires = after(id("m2", "harmless"))
				l.step(c.step, c.change)

				r, err := l.run(t, t.Context())
				if err != nil || l.at("end m2 harmless") < 0 {
					t.Errorf("Run() = %+v, %v, with the log %q; want the harmless step on m2 to end", r, err, l.log)
				}
				if c.runs {
					checkLines(t, "skipped", failures(r.Skipped))
				} else {
					checkLines(t, "skipped", failures(r.Skipped), `m2 last: step "first" failed on m1`)
				}
			})
		})
	}
}

// A condition that needs two of three steps counts only the steps whose own prerequisites succeeded.
func TestQuorumCountsCleanSteps(t *testing.T) {
	for failed, skipped := range []int{0, 0, 1} {
		synctest.Test(t, func(t *testing.T) {
			var l lab
			var firsts, members []plan.StepID
			for _, host := range []string{"m1", "m2", "m3"} {
				firsts = append(firsts, id(host, "first"))
				members = append(members, id(host, "member"))
				l.step(plan.Step{StepID: id(host, "first")}, adds)
				l.steps = append(l.steps, plan.Step{StepID: id(host, "member"),
					Order: plan.Order{Requires: after(id(host, "first"))}})
			}

			quorum := []plan.Prerequisite{{Of: members, AtLeast: 2}}
			l.step(plan.Step{StepID: id("m4", "restart"), Order: plan.Order{Requires: quorum}}, disrupts)
			l.apply = failing(firsts[:failed]...)
			if r, err := l.run(t, t.Context()); err != nil || len(r.Skipped) != skipped {
				t.Errorf("%d of 3 fail: %+v, %v", failed, r, err)
			}
		})
	}
}

// A step may need only one of two prerequisites, one of which depends on that step. If the independent prerequisite
// fails, the run ends instead of hanging.
func TestCycleAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lab{apply: failing(id("m1", "a"))}
		l.step(plan.Step{StepID: id("m1", "a")}, adds)
		l.step(plan.Step{StepID: id("m2", "a"), Order: plan.Order{Requires: after(id("m3", "b"))}}, adds)
		l.step(plan.Step{StepID: id("m3", "b"),
			Order: plan.Order{
				Requires: []plan.Prerequisite{{Of: []plan.StepID{id("m1", "a"), id("m2", "a")}, AtLeast: 1}}}}, adds)
		r, err := l.run(t, t.Context())
		if err != nil || r.Interrupted {
			t.Errorf("Run() = %+v, %v; want a run that is not interrupted", r, err)
		}
		checkLines(t, "skipped", failures(r.Skipped), `m2 a: step "a" failed on m1`, `m3 b: step "a" failed on m1`)
	})
}

// When a disruption limit blocks a step for good, that step is skipped, and the harmless steps that depend on it still
// run in order.
func TestStallKeepsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.members(1, plan.Group{AtOnce: 1, MinHealthy: 1}, func(int) plan.StepChange { return disrupts })
		l.steps = append(l.steps, plan.Step{StepID: id("m2", "no-op"),
			Order: plan.Order{Requires: after(id("m1", "restart"))}},
			plan.Step{StepID: id("m2", "later no-op"), Order: plan.Order{Requires: after(id("m2", "first"))}})
		l.step(plan.Step{StepID: id("m2", "first"), Order: plan.Order{Requires: after(id("m2", "no-op"))}}, adds)
		l.step(plan.Step{StepID: id("m2", "second"), Order: plan.Order{Requires: after(id("m2", "later no-op"))}}, adds)
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 2 || l.at("begin m2 second") != 1 {
			t.Errorf("Run() = %+v, %v, with the log %q; want 2 steps done, and \"m2 second\" to begin after 1s",
				r, err, l.log)
		}
	})
}

// Hosts that are unhealthy for an unrelated reason are still disrupted one at a time.
func TestUnrelatedFailureGivesNoFreePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.members(3, plan.Group{AtOnce: 1, MinHealthy: 2}, func(int) plan.StepChange { return disrupts })
		for _, host := range []string{"m1", "m2", "m3"} {
			l.step(plan.Step{StepID: id(host, "scheduler"), Disruption: plan.Disruption{Group: "members"},
				Order: plan.Order{Requires: after(id(host, "restart"))}},
				repairs)
		}

		if r, err := l.run(t, t.Context()); err != nil || r.Done != 6 {
			t.Errorf("Run() = %+v, %v; want 6 steps done", r, err)
		}
		if l.at("begin m2 restart") < l.at("end m1 restart") || l.at("begin m3 restart") < l.at("end m2 restart") {
			t.Errorf("the hosts do not take turns: %q", l.log)
		}
	})
}

// An unavailable step has no changes, but must not count as done.
func TestUnavailableStepFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.steps = append(l.steps, plan.Step{StepID: id("m1", "images"), Action: plan.Unavailable{}})
		l.step(plan.Step{StepID: id("m2", "drain"), Order: plan.Order{Requires: after(id("m1", "images"))}}, disrupts)
		l.step(plan.Step{StepID: id("m3", "other")}, adds)
		if r, err := l.run(t, t.Context()); err != nil || l.at("end m2 drain") >= 0 || l.at("end m3 other") < 0 {
			t.Errorf("Run() = %+v, %v, with the log %q; want \"m3 other\" to run, but not \"m2 drain\"", r, err, l.log)
		}
	})
}
