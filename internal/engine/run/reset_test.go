package run_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// A step that only waits for others to end runs after all of them, even if it is disruptive and they did not succeed.
func TestEndedConditionOrdersWithoutPropagatingFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lab{missing: map[string]string{"m4": "no route to host"}}
		l.step(plan.Step{StepID: id("m1", "fails")}, adds)
		l.step(plan.Step{StepID: id("m2", "skipped"), Order: plan.Order{Requires: after(id("m1", "fails"))}}, adds)
		l.step(plan.Step{StepID: id("m3", "slow")}, adds)
		l.step(plan.Step{StepID: id("m4", "unreachable")}, adds)
		l.step(plan.Step{StepID: id("m5", "last"), Order: plan.Order{Requires: []plan.Prerequisite{{Ended: true,
			Of: []plan.StepID{id("m1", "fails"), id("m2", "skipped"), id("m3", "slow"), id("m4", "unreachable")}}}}},
			disrupts)

		l.apply = func(_ context.Context, step plan.StepID) error {
			switch step.Name {
			case "fails":
				return errors.New("broken")
			case "slow":
				time.Sleep(5 * time.Second)
			}
			return nil
		}

		r, err := l.run(t, t.Context())
		if at := l.at("begin m5 last"); err != nil || at != 5 || r.Done != 2 {
			t.Errorf("the last step began at %d, want 5; result %+v, error %v", at, r, err)
		}
	})
}

func TestOnlyResetWithDataDeletesData(t *testing.T) {
	for withData, want := range map[bool]string{false: "0 reset m1 ", true: "0 reset with data m1 "} {
		synctest.Test(t, func(t *testing.T) {
			var l lab
			l.step(plan.Step{StepID: id("m1", "reset"), Action: plan.Reset{WithData: withData}},
				plan.StepChange{Changes: []plan.ResourceChange{{Resource: file, Action: plan.Remove}}})
			if _, err := l.run(t, t.Context()); err != nil {
				t.Fatal(err)
			}
			checkLines(t, "calls", l.log, want)
		})
	}
}
