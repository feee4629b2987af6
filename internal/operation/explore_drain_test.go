package operation

import (
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
)

type drainCommand struct {
	node   string
	pinned bool
}

func (c drainCommand) try(w *clusterModel) {
	m := w.machines[c.node]
	m.pinned = c.pinned
	run := func() error {
		err := w.lockAndRun(Drain(c.node, time.Minute))
		if err == nil && !(m.drained && m.cordoned) {
			w.violation("the drain reports success, with the node drained: %t, cordoned: %t", m.drained, m.cordoned)
		}
		return err
	}

	_ = run() // it may fail because of the faults
	w.heal()
	if err := run(); (err != nil && !c.pinned) || !m.cordoned {
		w.violation("the drain does not converge, with the node cordoned: %t: %v", m.cordoned, err)
	}
}

// checkNodeChanges enforces that a drain changes only its node, and records the user's cordon first.
func (a *action) checkNodeChanges(op Node, r resource.Resource) {
	switch r.ID() {
	case drain.Cordon{Node: op.node}.ID():
	case drain.Drain{Node: op.node}.ID():
		if !a.machines[op.node].cordoned {
			a.violation("%s evicts Pods before the cordon is recorded", a.step)
		}
	default:
		a.violation("%s changes %s", a.step, r.ID())
	}
}
