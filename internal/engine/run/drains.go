package run

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/drain"
)

// Drains follows the workloads that drains evict. Its methods are called concurrently.
type Drains interface {
	// QueueDrains makes evicted Pods avoid the given nodes, and no others. A drain ends that for its own node.
	QueueDrains(ctx context.Context, nodes []string)
	// CheckDrain returns why a drain may not start while other nodes are draining, or at all.
	CheckDrain(ctx context.Context, d drain.Drain, draining []string) Hold
	// BlockingBudget describes a PodDisruptionBudget for which a drain would have to wait, or returns "".
	BlockingBudget(ctx context.Context, d drain.Drain) string
	// BeforeDrain stores the workloads on the node, and returns the drain with what it must know of them.
	BeforeDrain(ctx context.Context, d drain.Drain) drain.Drain
	// AfterDrain waits for the stored workloads of a node that is back in service. It returns an error if the drain
	// has broken one.
	AfterDrain(ctx context.Context, node string) error
}

// Hold is an objection to a drain. Its zero value is none.
type Hold struct {
	Why string
	// While lists the nodes of which one must finish first. If it is empty, the objection lasts for the whole run.
	While []string
}

// eviction is the state of a step that evicts Pods.
type eviction struct {
	drain.Drain
	// checking is true during Drains.CheckDrain, and hold is its latest result.
	checking bool
	hold     Hold
	// postponed is true while the other drains go first, and wasPostponed from then on.
	postponed, wasPostponed bool
	// parked is true from a timeout until the next try.
	parked bool
}

// drainQueue holds the steps that evict Pods. They are checked one at a time, so that each check knows all earlier
// drains.
type drainQueue struct {
	steps []*task
	// skipped lists the nodes that the run leaves out. Without the taint, they would attract the evicted Pods.
	skipped []string
	// checked is the step whose check began last, unless a step has failed since.
	checked *task
	// busy is true during a check, and queued once the nodes are tainted.
	busy, queued bool
	ends         chan checkEnd
	parks        chan parkedDrain
	parked       []parkedDrain
}

type checkEnd struct {
	task   *task
	hold   Hold
	budget string
}

// addEviction registers a step if it will evict Pods.
func (e *execution) addEviction(n *task) {
	for _, r := range n.Resources {
		if d, is := r.(drain.Drain); is && !d.CordonOnly && n.state == waiting && e.o.Prover != nil {
			n.eviction, e.host(d.Node).drain = &eviction{Drain: d}, n
			e.drains.steps = append(e.drains.steps, n)
		}
	}
}

// isDraining reports whether a step that evicts Pods has started, and its node is not back in service.
func (n *task) isDraining() bool { return n.state == running || n.holdsSlot() }

func (n *task) awaitsDrain() bool { return n.eviction.Returns && !n.resumed() && n.state != done }

func (q *drainQueue) nodes(selected func(*task) bool) []string {
	return lists.Map(lists.Filter(q.steps, selected), func(n *task) string { return n.eviction.Node })
}

// startDrainCheck checks a drain that the rules allow, unless it has just passed. It reports whether the step must
// wait for that, in which case it is first in line afterwards.
func (e *execution) startDrainCheck(n *task) bool {
	q := &e.drains
	if n.eviction == nil || n.resumed() || q.checked == n && n.eviction.hold.Why == "" {
		return false
	}
	q.checked, q.busy, n.eviction.checking = n, true, true
	e.ready = slices.Insert(e.ready, 0, n)
	draining, waiting := q.nodes((*task).isDraining), q.nodes((*task).awaitsDrain)
	taints := !q.queued && len(waiting) > 1
	q.queued = q.queued || taints
	postpones := len(waiting) > 1 && n.mayBePostponed()
	e.goroutines.Go(func() {
		if taints {
			e.o.Prover.QueueDrains(e.connecting, append(waiting, q.skipped...))
		}
		end := checkEnd{task: n, hold: e.o.Prover.CheckDrain(e.connecting, n.eviction.Drain, draining)}
		if postpones && end.hold.Why == "" {
			end.budget = e.o.Prover.BlockingBudget(e.connecting, n.eviction.Drain)
		}
		q.ends <- end
	})
	return true
}

func (e *execution) endDrainCheck(end checkEnd) {
	e.drains.busy, end.task.eviction.checking, end.task.eviction.hold = false, false, end.hold
	if end.budget != "" {
		e.postpone(end.task, end.budget)
	}
}

// prepared returns a step as its host applies it. For a drain, it first stores the node's workloads.
func (e *execution) prepared(n *task) plan.Step {
	s := n.change.Planned()
	for i, r := range s.Resources {
		if n.eviction != nil && r.ID() == n.eviction.ID() {
			s.Resources[i] = e.o.Prover.BeforeDrain(e.connecting, n.eviction.Drain)
		}
	}
	return s
}

// awaitEvicted waits for the workloads that were evicted from a host, in this run or an earlier one.
func (e *execution) awaitEvicted(h *hostState) error {
	if e.o.Prover == nil {
		return nil
	}
	return e.o.Prover.AfterDrain(e.connecting, h.name)
}

// clearDrainQueue lets Pods use the nodes that the run did not get to.
func (e *execution) clearDrainQueue(ctx context.Context) {
	if e.drains.queued && (e.drains.skipped != nil || slices.ContainsFunc(e.drains.steps, (*task).awaitsDrain)) {
		e.o.Prover.QueueDrains(ctx, nil)
	}
}
