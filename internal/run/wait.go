package run

import (
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/plan"
)

// Wait is of a host that has nothing in progress and something left to do.
type Wait struct {
	// Step is the first of those that are left on the host.
	Step plan.StepID
	// For is what it waits for: a condition by its name, or Slot.
	For string
	// Of are the steps of the condition that are not done yet and may be.
	Of []plan.StepID
	// Why it is not the step's turn.
	Why string
}

// Slot is what a step waits for whose conditions hold.
const Slot = "a slot"

// waitsEvery is how often somebody is told of waits, at most.
const waitsEvery = 250 * time.Millisecond

// waits are those of all hosts, in the order of the plan; inHand is how many steps are.
func (e *execution) waits(inHand int) []Wait {
	said := map[string]bool{}
	for _, n := range e.order {
		if n.state == running {
			said[n.Host] = true
		}
	}
	var list []Wait
	for _, n := range e.order {
		if said[n.Host] || n.state != waiting && n.state != ready {
			continue
		}
		said[n.Host] = true
		w := Wait{Step: n.StepID, For: Slot}
		switch {
		case e.stopping:
			w.Why = "the run is interrupted"
		case n.state == waiting:
			w.For, w.Of = e.lacks(n)
		case e.refusal(n) != "":
			w.Why = e.refusal(n)
		default:
			w.Why = fmt.Sprintf("%d steps are in progress, on all hosts together", inHand)
		}
		list = append(list, w)
	}
	return list
}

// lacks is the first condition of a step that does not hold yet, and those of its steps that may still be done.
func (e *execution) lacks(n *node) (name string, of []plan.StepID) {
	for _, c := range n.needs {
		if v, _ := c.judge(c.tally(n.Host)); v != pending {
			continue
		}
		for _, other := range c.of {
			switch other.state {
			case idle, waiting, ready, running:
				of = append(of, other.StepID)
			}
		}
		return c.Name, of
	}
	return "", nil
}
