package run

import (
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Wait describes a host that has work left but no running step.
type Wait struct {
	// Step is the host's first remaining step.
	Step  plan.StepID
	About stepname.About
	// For names the prerequisite that the step waits for, or is the constant Slot if only a concurrency limit or an
	// interrupt holds it back.
	For string
	// Of lists the unfinished steps that the waiting step depends on.
	Of []plan.StepID
	// Why explains why the step may not start although its prerequisites are met, or that the run was interrupted.
	Why string
}

// Slot is the value of Wait.For for a step whose prerequisites are met, but which may not start yet.
const Slot = "a slot"

// waitsEvery is the minimum interval between calls of Options.Waits.
const waitsEvery = 250 * time.Millisecond

// waits returns a Wait for each waiting host, in plan order. The argument active is the number of running steps.
func (e *execution) waits(active int) []Wait {
	busyOrListed := map[string]bool{}
	for _, n := range e.order {
		if n.state == running {
			busyOrListed[n.Host] = true
		}
	}

	var list []Wait
	for _, n := range e.order {
		if busyOrListed[n.Host] || (n.state != waiting && n.state != ready) {
			continue
		}

		busyOrListed[n.Host] = true
		w := Wait{Step: n.StepID, About: n.About(), For: Slot}
		switch {
		case e.stopping:
			w.Why = "the run was interrupted"
		case n.state == waiting:
			w.For, w.Of = e.pendingCondition(n)
		case e.refusal(n) != "":
			w.Why = e.refusal(n)
		default:
			w.Why = fmt.Sprintf("the limit of %d parallel steps is reached", active)
		}
		list = append(list, w)
	}
	return list
}

// pendingCondition returns the name of a step's first pending condition, and the condition's unfinished steps.
func (e *execution) pendingCondition(step *task) (name string, unfinishedSteps []plan.StepID) {
	for _, required := range step.needs {
		if outcome, _ := required.judge(required.tally(step.Host)); outcome != pending {
			continue
		}

		for _, other := range required.of {
			switch other.state {
			case idle, waiting, ready, running:
				unfinishedSteps = append(unfinishedSteps, other.StepID)
			case done: // it may have started before its own prerequisites finished, and those may still be running
				unfinished, _ := other.earlyStartOutcome(step.Host)
				unfinishedSteps = append(unfinishedSteps, unfinished...)
			}
		}
		return required.display(), unfinishedSteps
	}
	return "", nil
}

// display names a prerequisite for users. A single step on a Node, such as "drain m5", is clearer than its goal.
func (c need) display() string {
	const maxSteps = 5
	oneNodeStep := len(c.of) == 1 && c.of[0].Scope() == plan.NodeScope
	if !c.Unnamed && !oneNodeStep {
		return c.Name
	}
	return words.Join(lists.Map(c.of, (*task).Display), maxSteps)
}
