package run

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

type execution struct {
	o      Options
	tasks  map[plan.StepID]*task
	order  []*task
	groups map[string]*group
	leader leader
	gate   gate
	pacer  pacer
	drains drainQueue
	rules  []rule
	ready  []*task
	result Result

	hosts map[string]*hostState
	// inTurn lists the hosts that have a turn.
	inTurn []*hostState
	// checks lists all pending checks. blocking lists the few that can hold back more than their own host: those that
	// have failed, are inherited, or concern the whole cluster.
	checks, blocking []*check

	updates   chan stepUpdate
	checkEnds chan checkEnd
	turnEnds  chan turnEnd
	stopping  bool

	// The context in this field is canceled when the run is interrupted, which aborts any wait for a connection or a
	// lock.
	connecting     context.Context
	stopConnecting context.CancelFunc
	goroutines     sync.WaitGroup
	tokenChecked   atomic.Int64 // Unix time in nanoseconds

	mu        sync.Mutex
	connected map[string]Host // hosts on which a step is running or has run
}

// stepUpdate is a message from a step's goroutine to the scheduler. Unless one of the flags is set, it means that the
// step has ended.
type stepUpdate struct {
	task *task
	err  error
	// lost means that the step is still running, but its host is unreachable at the moment.
	lost bool
	// The flags healthy and unhealthy mean that the step is still running, and that its host's health has just changed.
	healthy, unhealthy bool
}

// markUnreachable records that a host is unreachable, so that no disruption group counts it as available.
func (e *execution) markUnreachable(host string) {
	for _, g := range e.groups {
		g.markUnhealthy(host, reasonUnreachable)
	}
}

func (e *execution) run(ctx context.Context) error {
	for _, n := range e.order {
		if n.state == failed && !n.reportedByPlan {
			e.fail(n, n.err)
		}
	}

	for _, n := range e.order {
		e.consider(n, nil)
	}

	interrupt := e.o.Interrupt
	active := 0
	changed := true            // whether anything changed since the last call of Options.Waits
	var again <-chan time.Time // fires when the rate limit allows the next call of Options.Waits
	e.connected = map[string]Host{}
	e.connecting, e.stopConnecting = context.WithCancel(ctx)
	defer e.goroutines.Wait()
	defer e.stopConnecting()

	for {
		if !e.stopping {
			for active < e.o.Parallel {
				n := e.next()
				if n == nil {
					break
				}
				if e.startGuard(n) || e.examineDrain(n) || e.start(ctx, n) {
					active++
				}
			}
			active += e.startChecks() + e.startTurnEnds()
		}

		if active == 0 {
			if e.releasePostponed() {
				continue
			}
			active = e.resumeParked()
			if active > 0 {
				continue
			}
			if e.stopping || ctx.Err() != nil || !e.resolveStall() {
				break
			}
			continue
		}

		if e.o.Waits != nil && changed && again == nil {
			e.o.Waits(e.waits(active))
			changed = false
			again = time.After(waitsEvery)
		}

		select {
		case <-again:
			again = nil
		case <-interrupt:
			interrupt = nil
			e.interrupted()
			changed = true
		case end := <-e.checkEnds:
			active--
			e.endCheck(end)
			changed = true
		case end := <-e.drains.ends:
			active--
			e.endExamination(end)
			changed = true
		case p := <-e.drains.parks:
			active--
			e.park(p)
		case end := <-e.turnEnds:
			active--
			e.endTurn(end)
			changed = true
		case end := <-e.updates:
			if end.lost {
				e.setHealthy(end.task, false)
				e.markUnreachable(end.task.Host)
				continue
			}
			if end.healthy || end.unhealthy {
				e.setHealthy(end.task, end.healthy)
				changed = true
				continue
			}

			active--
			if end.err != nil || !e.awaitWorkloads(end.task) {
				e.complete(end)
			}
			changed = true
		}
	}

	e.clearDrainQueue(ctx)
	if e.o.Waits != nil {
		e.o.Waits(nil)
	}
	unstarted := func(n *task) bool { return n.state == waiting || n.state == ready }
	if slices.ContainsFunc(e.order, unstarted) || e.checksDue() || (e.stopping && len(e.inTurn) > 0) {
		e.result.Interrupted = true
	}
	return ctx.Err()
}

// next takes a step that the rules allow from the ready list, or returns nil. It prefers drains left over from an
// earlier run, then steps that disrupt no additional host, then steps on unhealthy hosts, then the current zone.
func (e *execution) next() *task {
	e.countTurns()
	anyStep := func(*task) bool { return true }
	for _, inClass := range []func(*task) bool{(*task).resumed, (*task).free, (*task).onUnhealthyHost,
		e.inCurrentZone, anyStep} {
		if i := slices.IndexFunc(e.ready, func(n *task) bool { return inClass(n) && e.refusal(n) == "" }); i >= 0 {
			n := e.ready[i]
			e.ready = slices.Delete(e.ready, i, i+1)
			return n
		}
	}
	return nil
}

// resolveStall handles the case that no step is running and disruption limits block all ready steps. It first stops
// holding back the etcd leader's restart; if that is not the cause, it skips the blocked steps. Repairs queued behind
// those steps may then proceed, and the next round retries the skipped steps. It reports whether anything changed.
func (e *execution) resolveStall() bool {
	if e.unblockTurns() || e.leader.drop() || e.unblockChecks() {
		return true
	}
	refused := e.ready
	e.ready = nil
	reasons := make([]string, len(refused)) // collected first, because skipping a step changes the reasons
	for i, n := range refused {
		reasons[i] = e.refusal(n)
	}

	for i, n := range refused {
		e.skip(n, errors.New(reasons[i]))
	}
	return len(refused) > 0 || e.breakCycle()
}

// breakCycle skips a step that waits in a dependency cycle, and reports whether it found such a step. A step that needs
// only some of its prerequisites may list one that depends on the step itself. If the remaining prerequisites fail,
// neither step can ever start.
func (e *execution) breakCycle() bool {
	for _, n := range e.order {
		if n.state != waiting && n.state != idle {
			continue
		}

		for _, c := range n.needs {
			t := c.tally(n.Host)
			why := cmp.Or(t.failure, t.upstreamFailure)
			if why == nil || t.unfinished == 0 || t.clean >= c.Needed() {
				continue
			}
			if n.state == idle {
				e.completeNoOp(n, why, nil)
			} else {
				e.skip(n, why)
			}
			return true
		}
	}
	return false
}

// interrupted stops the run from starting new steps, and asks the running ones to finish.
func (e *execution) interrupted() {
	if e.stopping {
		return
	}

	e.stopping = true
	e.event(event.Event{Kind: event.RunInterrupted, Message: InterruptedMessage})
	e.stopConnecting()
	active := map[string]bool{}
	for _, n := range e.order {
		if n.state == running {
			active[n.Host] = true
		}
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	for name, h := range e.connected {
		if active[name] {
			e.goroutines.Go(h.Finish) // Finish may block for a long time if the host is unreachable
		}
	}
}

// InterruptedMessage is the message of the RunInterrupted event.
const InterruptedMessage = "finishing the running steps; interrupt again to abort them"

func (e *execution) event(v event.Event) {
	v.Time = time.Now()
	e.o.Events(v)
}

// giveUp fails all steps that wait for a host that stays unreachable.
func (e *execution) giveUp(host string) {
	if e.host(host).lost {
		return
	}
	e.host(host).lost = true

	for _, n := range e.order {
		if n.Target != host {
			continue
		}
		switch n.state {
		case running:
			n.cancel(&hostLostError{host})
		case ready:
			e.ready = without(e.ready, n)
			e.fail(n, &hostLostError{host})
		case waiting:
			e.fail(n, &hostLostError{host})
		}
	}
}

// complete records the result of a step.
func (e *execution) complete(end stepUpdate) {
	n := end.task
	lost, _ := errors.AsType[*agent.LostError](end.err)
	if lost != nil {
		e.markUnreachable(n.Host)
	}

	e.settleSlots(n, end.err)
	switch {
	case end.err == nil:
		n.state = done
		e.releaseHeldSlots(n, true)
		e.recheckPeers(n)
		if !n.resumed() {
			e.result.Done++
		}
		for _, other := range n.blocks {
			e.consider(other, n)
		}
	case errors.Is(end.err, errInterrupted):
		n.state = waiting
		e.result.Interrupted = true
		e.interrupted() // the step may have noticed the interrupt before the scheduler did
	default:
		e.fail(n, end.err)
	}

	if lost != nil && lost.Host == n.Host { // a LostError for another host means that the run has lost its locks
		e.giveUp(n.Host)
	}
}

func (e *execution) fail(n *task, err error) {
	e.result.Failed = append(e.result.Failed, Failure{n.StepID, err})
	if errors.Is(err, ErrUnknown) {
		// Nothing was attempted, so the step counts as skipped. A service that did not answer during planning usually
		// does once the other steps are done, and the next plan can then observe the resource.
		e.event(event.Event{Kind: event.StepSkipped, Host: n.Host, Step: n.Name, Message: err.Error()})
	} else {
		e.event(event.Event{Kind: event.StepFailed, Host: n.Host, Step: n.Name, Error: err.Error()})
	}
	e.propagateFailure(n, err)
}

// propagateFailure marks a step as failed, and lets the steps that depend on it know.
func (e *execution) propagateFailure(n *task, err error) {
	e.unready(n)
	n.state = failed
	n.err = err
	e.drains.examined = nil
	e.releaseHeldSlots(n, false)

	for _, other := range n.blocks {
		e.consider(other, n)
	}
}

func (e *execution) skip(n *task, why error) {
	n.state = skipped
	n.err = why
	e.releaseHeldSlots(n, false)
	e.result.Skipped = append(e.result.Skipped, Failure{n.StepID, why})
	e.event(event.Event{Kind: event.StepSkipped, Host: n.Host, Step: n.Name, Message: why.Error()})
	for _, other := range n.blocks {
		e.consider(other, n)
	}
}
