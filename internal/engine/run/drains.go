package run

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
)

// Drains prepares the drains of a run. Its methods are called concurrently.
type Drains interface {
	// QueueDrains makes evicted Pods avoid the given nodes, and no others. An uncordon ends that for its own node.
	QueueDrains(ctx context.Context, nodes []string)
	// ExamineDrain returns why a drain may not start while other nodes are draining, or at all.
	ExamineDrain(ctx context.Context, d drain.Drain, draining []string) Hold
	// BlockingBudget describes a PodDisruptionBudget for which a drain would have to wait, or returns "".
	BlockingBudget(ctx context.Context, d drain.Drain) string
	// BeginDrain stores the baselines of the node's workloads, and returns the drain with what it must know of them.
	BeginDrain(ctx context.Context, d drain.Drain) drain.Drain
}

// Hold is an objection to a drain. Its zero value is none.
type Hold struct {
	Why string
	// While lists the nodes of which one must finish first. If it is empty, the objection lasts for the whole run.
	While []string
	// Delay explains why the drain should follow the others. They may end the cause, and cannot make it worse.
	Delay string
}

// eviction is the state of a step that evicts Pods.
type eviction struct {
	drain.Drain
	// hold is the latest result of Drains.ExamineDrain.
	hold Hold
	// postponed is true while the other drains go first, and wasPostponed from then on.
	postponed, wasPostponed bool
	// parked is true from a timeout until the next try.
	parked bool
}

// drainQueue holds the steps that evict Pods. They are examined one at a time, so that each result allows for all
// earlier drains.
type drainQueue struct {
	steps []*task
	// skipped lists the nodes that the run leaves out. Without the taint, they would attract the evicted Pods.
	skipped []string
	// examined is the step whose examination began last, unless a step has failed since.
	examined *task
	// busy is true during an examination, and tainted once the nodes are tainted.
	busy, tainted bool
	ends          chan examination
	parks         chan parkedDrain
	parked        []parkedDrain
}

type examination struct {
	task *task
	hold Hold
}

// addEviction registers a step if it will evict Pods.
func (e *execution) addEviction(n *task) {
	for _, r := range n.Resources {
		if d, isDrain := r.(drain.Drain); isDrain && !d.CordonOnly && n.state == waiting && e.o.Prover != nil {
			n.eviction = &eviction{Drain: d}
			e.host(d.Node).drain = n
			e.drains.steps = append(e.drains.steps, n)
		}
	}
}

// isDraining reports whether a step that evicts Pods has started, and its node is not back in service.
func (n *task) isDraining() bool { return n.state == running || n.holdsSlot() }

func (n *task) awaitsDrain() bool {
	return n.eviction.Returns && !n.alreadyDrained() && n.state != done
}

func (q *drainQueue) nodes(selected func(*task) bool) []string {
	return lists.Map(lists.Filter(q.steps, selected), func(n *task) string { return n.eviction.Node })
}

// rank tells a drain that is about to start which others are running. Without an order, concurrent drains could each
// rely on a Pod that another one is evicting.
func (q *drainQueue) rank(n *task) {
	if n.eviction != nil {
		n.eviction.Earlier = q.nodes(func(other *task) bool { return other.state == running })
	}
}

// examineDrain starts a goroutine that examines whether the workloads allow a drain, and returns true. The step goes
// back to the front of the ready list until the result arrives. examineDrain does nothing and returns false for a step
// that evicts no Pods, and for a drain that has just passed this examination.
func (e *execution) examineDrain(step *task) bool {
	queue := &e.drains
	if step.eviction == nil || step.alreadyDrained() {
		return false
	}
	justPassed := queue.examined == step && step.eviction.hold.Why == ""
	if justPassed {
		return false
	}

	queue.examined = step
	queue.busy = true
	step.examined = true
	e.ready = slices.Insert(e.ready, 0, step)

	draining := queue.nodes((*task).isDraining)
	undrained := queue.nodes((*task).awaitsDrain)
	// Once per run, taint the nodes that will be drained, so that evicted Pods avoid them.
	mustTaint := !queue.tainted && len(undrained) > 0
	queue.tainted = queue.tainted || mustTaint
	mayDelay := len(undrained) > 1 && step.mayBePostponed() // another drain could go first

	e.goroutines.Go(func() {
		if mustTaint {
			e.o.Prover.QueueDrains(e.connecting, append(undrained, queue.skipped...))
		}

		// hold.Why forbids the drain for now, whereas hold.Delay only moves it behind the other drains.
		hold := e.o.Prover.ExamineDrain(e.connecting, step.eviction.Drain, draining)
		if !mayDelay {
			hold.Delay = ""
		} else if hold.Why == "" && hold.Delay == "" {
			hold.Delay = e.o.Prover.BlockingBudget(e.connecting, step.eviction.Drain)
		}
		queue.ends <- examination{task: step, hold: hold}
	})
	return true
}

func (e *execution) endExamination(end examination) {
	n := end.task
	e.drains.busy = false
	n.examined = false
	n.eviction.hold = end.hold

	if end.hold.Delay != "" {
		n.eviction.hold = Hold{} // it is examined again after the others
		e.postpone(n, end.hold.Delay)
	}
}

// prepared returns a step as its host applies it. For a drain, it first stores the node's workloads. That
// includes a node that is only cordoned, because its reboot ends their Pods.
func (e *execution) prepared(n *task) plan.Step {
	s := n.change.Planned()
	for i, r := range s.Resources {
		if d, isDrain := r.(drain.Drain); isDrain && e.o.Prover != nil {
			if n.eviction != nil {
				d.Earlier = n.eviction.Earlier
			}
			s.Resources[i] = e.o.Prover.BeginDrain(e.connecting, d)
		}
	}
	return s
}

// clearDrainQueue removes the taints that no uncordon has removed.
func (e *execution) clearDrainQueue(ctx context.Context) {
	q := &e.drains
	keepsTaint := func(n *task) bool { return n.eviction.Returns && (n.until == nil || n.until.state != done) }
	if q.tainted && (q.skipped != nil || slices.ContainsFunc(q.steps, keepsTaint)) {
		e.o.Prover.QueueDrains(ctx, nil)
	}
}
