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

	installations installations

	hosts map[string]*hostState
	// inTurn lists the hosts that have a turn.
	inTurn []*hostState
	// proofs lists all pending proofs. blocking lists the few that can hold back more than their own host: those that
	// have failed, are inherited, or concern the whole cluster.
	proofs, blocking []*proof

	updates   chan stepUpdate
	proofEnds chan proofEnd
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

// loopState is the state of the scheduler's main loop.
type loopState struct {
	// active counts the steps, proofs, drain examinations and ends of turns that have yet to report their end. A parked
	// drain does not count.
	active int
	// interrupt is Options.Interrupt until the loop has handled it, and nil afterwards.
	interrupt <-chan struct{}
	// waitsChanged reports whether anything changed since the last call of Options.Waits.
	waitsChanged bool
	// waitsTimer fires when the rate limit allows the next call of Options.Waits. It is nil if a call is allowed now.
	waitsTimer <-chan time.Time
}

// run is the scheduler's main loop. It starts all work that the rules allow, handles one message from the running work,
// and repeats. It returns when nothing runs and nothing can be unblocked.
func (e *execution) run(ctx context.Context) error {
	e.queueFirstSteps()

	e.connected = map[string]Host{}
	e.connecting, e.stopConnecting = context.WithCancel(ctx)
	defer e.goroutines.Wait()
	defer e.stopConnecting()

	loop := &loopState{interrupt: e.o.Interrupt, waitsChanged: true}
	for {
		e.startWork(ctx, loop)
		if loop.active == 0 {
			if e.unblockWork(ctx, loop) {
				continue
			}
			break
		}
		e.reportWaits(loop)
		e.handleNextMessage(loop)
	}

	e.clearDrainQueue(ctx)
	if e.o.Waits != nil {
		e.o.Waits(nil)
	}
	if e.hasUnfinishedWork() {
		e.result.Interrupted = true
	}
	return ctx.Err()
}

// queueFirstSteps reports the steps that cannot be attempted, and queues those whose prerequisites are already met.
func (e *execution) queueFirstSteps() {
	for _, n := range e.order {
		if n.state == failed && !n.reportedByPlan {
			e.fail(n, n.err)
		}
	}

	for _, n := range e.order {
		e.consider(n, nil)
	}
}

// startWork starts the steps that the rules allow, then the proofs and ends of turns that are due. It starts nothing
// once the run is interrupted.
func (e *execution) startWork(ctx context.Context, loop *loopState) {
	if e.stopping {
		return
	}

	for loop.active < e.o.Parallel {
		step := e.next()
		if step == nil {
			break
		}
		// Each call reports whether it has started a goroutine. If a proof of the cluster or an examination of the
		// drain must come first, it starts instead of the step, which goes back to the ready list.
		if e.startGuard(step) || e.examineDrain(step) || e.start(ctx, step) {
			loop.active++
		}
	}
	loop.active += e.startProofs()
	loop.active += e.startTurnEnds()
}

// unblockWork tries each way to continue a run in which nothing is active. It reports whether one of them worked.
func (e *execution) unblockWork(ctx context.Context, loop *loopState) bool {
	if e.releasePostponed() {
		return true
	}

	loop.active = e.resumeParked()
	if loop.active > 0 {
		return true
	}

	if e.stopping || ctx.Err() != nil {
		return false
	}
	return e.resolveStall()
}

// reportWaits calls Options.Waits if anything has changed and the rate limit allows it.
func (e *execution) reportWaits(loop *loopState) {
	if e.o.Waits == nil || !loop.waitsChanged || loop.waitsTimer != nil {
		return
	}
	e.o.Waits(e.waits(loop.active))
	loop.waitsChanged = false
	loop.waitsTimer = time.After(waitsEvery)
}

// handleNextMessage waits for one message from the active work, the interrupt or the timer, and handles it.
func (e *execution) handleNextMessage(loop *loopState) {
	select {
	case <-loop.waitsTimer:
		loop.waitsTimer = nil
	case <-loop.interrupt:
		loop.interrupt = nil
		e.handleInterrupt()
		loop.waitsChanged = true
	case end := <-e.proofEnds:
		loop.active--
		e.endProof(end)
		loop.waitsChanged = true
	case end := <-e.drains.ends:
		loop.active--
		e.endExamination(end)
		loop.waitsChanged = true
	case drain := <-e.drains.parks:
		loop.active--
		e.park(drain)
	case end := <-e.turnEnds:
		loop.active--
		e.endTurn(end)
		loop.waitsChanged = true
	case update := <-e.updates:
		e.handleStepUpdate(loop, update)
	}
}

// handleStepUpdate handles a message from a step's goroutine: a lost connection, a change of health, or the step's end.
func (e *execution) handleStepUpdate(loop *loopState, update stepUpdate) {
	switch {
	case update.lost:
		e.setHealthy(update.task, false)
		e.markUnreachable(update.task.Host)
	case update.healthy || update.unhealthy:
		e.setHealthy(update.task, update.healthy)
		loop.waitsChanged = true
	default: // the step has ended
		loop.active--
		// An uncordon that has succeeded is completed later, by the proof of its workloads.
		if update.err != nil || !e.awaitWorkloads(update.task) {
			e.complete(update)
		}
		loop.waitsChanged = true
	}
}

// hasUnfinishedWork reports whether a step has not started, a proof is due, or an interrupt has left a turn open.
func (e *execution) hasUnfinishedWork() bool {
	unstarted := func(n *task) bool { return n.state == waiting || n.state == ready }
	return slices.ContainsFunc(e.order, unstarted) || e.proofsDue() || (e.stopping && len(e.inTurn) > 0)
}

// next takes a step that the rules allow from the ready list, or returns nil. It prefers drains left over from an
// earlier run, then steps that disrupt no additional host, then steps on unhealthy hosts, then the current zone.
func (e *execution) next() *task {
	e.countTurns()
	anyStep := func(*task) bool { return true }
	for _, inClass := range []func(*task) bool{(*task).alreadyDrained, (*task).free, (*task).onUnhealthyHost,
		e.inCurrentZone, anyStep} {
		if i := slices.IndexFunc(e.ready, func(n *task) bool { return inClass(n) && e.refusal(n) == "" }); i >= 0 {
			n := e.ready[i]
			e.ready = slices.Delete(e.ready, i, i+1)
			return n
		}
	}
	return nil
}

// resolveStall handles the case that no step is running and the rules block all ready steps. It reports whether it has
// changed anything.
//
// It first gives up one of the orders that are only preferences: that a host which an earlier run left out of service
// finishes first, that leaders restart last, or that a host gets its steps before its pending proof. If none is left,
// it skips the blocked steps. Repairs queued behind those steps may then proceed, and the next round retries the
// skipped steps.
func (e *execution) resolveStall() bool {
	if e.unblockTurns() || e.leader.drop() || e.unblockProofs() {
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
	for _, step := range e.order {
		if step.state != waiting && step.state != idle {
			continue
		}

		for _, required := range step.needs {
			counts := required.tally(step.Host)
			cause := cmp.Or(counts.failure, counts.upstreamFailure)
			// Look for an unmet prerequisite with both a failure and unfinished steps. Nothing runs any more, so those
			// steps will never finish.
			if cause == nil || counts.unfinished == 0 || counts.clean >= required.Needed() {
				continue
			}
			if step.state == idle {
				e.completeNoOp(step, cause, nil)
			} else {
				e.skip(step, cause)
			}
			return true
		}
	}
	return false
}

// handleInterrupt stops the run from starting new steps, and asks the running ones to finish.
func (e *execution) handleInterrupt() {
	if e.stopping {
		return
	}

	e.stopping = true
	e.event(event.Event{Kind: event.RunInterrupted, Message: InterruptedMessage})
	e.stopConnecting()
	hasRunningStep := map[string]bool{}
	for _, n := range e.order {
		if n.state == running {
			hasRunningStep[n.Host] = true
		}
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	for name, h := range e.connected {
		if hasRunningStep[name] {
			e.goroutines.Go(h.Finish) // Finish may block for a long time if the host is unreachable
		}
	}
}

// InterruptedMessage is the message of the RunInterrupted event.
const InterruptedMessage = "finishing the running steps; interrupt again to abort them"

func (e *execution) event(v event.Event) {
	v.Time = time.Now()
	if n := e.tasks[plan.StepID{Host: v.Host, Name: v.Step}]; n != nil {
		v.About = n.About()
	}
	e.o.Events(v)
}

// giveUp handles a host that stays unreachable. It fails the unfinished steps that act on or wait for that host from
// another one, such as its drain. Those steps name the host in Step.Target.
func (e *execution) giveUp(host string) {
	if e.host(host).lost {
		return
	}
	e.host(host).lost = true

	for _, step := range e.order {
		if step.Target != host {
			continue
		}
		switch step.state {
		case running:
			step.cancel(&hostLostError{host})
		case ready:
			e.ready = without(e.ready, step)
			e.fail(step, &hostLostError{host})
		case waiting:
			e.fail(step, &hostLostError{host})
		}
	}
}

// complete records the result of a step that has ended, settles its slots, and advances the steps that depend on it.
func (e *execution) complete(end stepUpdate) {
	step := end.task
	lost, _ := errors.AsType[*agent.LostError](end.err)
	if lost != nil {
		e.markUnreachable(step.Host)
	}

	e.settleSlots(step, end.err)
	switch {
	case end.err == nil:
		step.state = done
		e.releaseHeldSlots(step, true)
		e.recheckPeers(step)
		if !step.alreadyDrained() { // the drain of an already drained node has changed nothing
			e.result.Done++
			e.result.Completed[step.StepID] = true
		}
		for _, dependent := range step.blocks {
			e.consider(dependent, step)
		}
	case errors.Is(end.err, errInterrupted):
		step.state = waiting
		e.result.Interrupted = true
		e.handleInterrupt() // the step may have noticed the interrupt before the scheduler did
	default:
		e.fail(step, end.err)
	}

	if lost != nil && lost.Host == step.Host { // a LostError for another host means that the run has lost its locks
		e.giveUp(step.Host)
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
