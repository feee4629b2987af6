package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// A host is changed in this order, which the functions of this file follow:
//
//  1. start: once the rules allow its first step, the host takes a slot in its groups. Whatever could forbid the turn
//     comes first: startGuard and examineDrain.
//  2. beginTurn: beforeDrain runs, and the turn is stored.
//  3. Prover.Begin stores the host's baseline.
//  4. The host's steps run: the drain, if any, and the changes. settleSlots keeps their slots.
//  5. startProofs: when no step changes the host, its HostProof runs.
//  6. The uncordon, an ordinary step, follows. Then the WorkloadsProof runs, and the host releases its slots.
//  7. finishTurn: a canary pauses, afterReady runs, and the stored turn is removed.
//
// Stages 2 and 7 need rollout settings. A host whose next step must wait for other hosts ends its turn, and takes
// another later.

// Turns runs the user's commands around the turns of hosts, and remembers open turns across commands. Its methods are
// called concurrently.
type Turns interface {
	// Covers reports whether a host was in service when the command began. New hosts take no turns.
	Covers(host string) bool
	RunHook(ctx context.Context, host string, h plan.Hook) error
	OpenTurns() map[string]facts.OpenTurn
	// RecordTurn stores an open turn, or removes it if t is nil.
	RecordTurn(ctx context.Context, host string, t *facts.OpenTurn) error
}

// TurnStep names the end of a host's turn in events and failures.
const TurnStep = "wait after the change"

// ErrNotBegun marks the error of a step whose host could not begin its turn.
var ErrNotBegun = errors.New("the step did not start")

type turnState int

const (
	turnOpen turnState = iota
	turnEnding
	turnFailed
)

// hostTurn is the time for which a host with rollout settings counts as out of service.
type hostTurn struct {
	state turnState
	// begin waits for beforeDrain. Each step of the turn calls it first.
	begin func() error
	// changes lists the steps of the turn. canary is true if the group must wait for the result of one of them.
	changes []groupChange
	canary  bool
	// recorded is true if the turn is stored until it has ended.
	recorded bool
	// inherited is true if an earlier run left the turn open. No other turn begins before it has ended. While
	// awaitsSteps is true, it includes all remaining steps of its host, which may finish or undo the change.
	inherited, awaitsSteps bool
}

type turnEnd struct {
	host *hostState
	err  error
}

func noHook() error { return nil }

// start runs a step in a new goroutine, which reports the result to e.updates, and returns true. The drain of a node
// that is already drained only takes its slot and completes at once, so start returns false.
func (e *execution) start(ctx context.Context, step *task) bool {
	awaitTurn := e.joinTurn(step)
	e.takeSlots(step)
	if step.alreadyDrained() {
		e.complete(stepUpdate{task: step})
		return false
	}

	e.drains.rank(step)
	step.state = running
	e.event(event.Event{Kind: event.StepStarted, Host: step.Host, Step: step.Name, After: step.after})
	ctx, cancel := context.WithCancelCause(ctx)
	step.cancel = cancel
	storeBaseline := e.beginChange(step)
	e.goroutines.Go(func() {
		defer cancel(nil)
		err := awaitTurn()
		if err == nil {
			storeBaseline(ctx)
			err = e.stepOrPark(ctx, step)
		}
		// If the step was canceled because its target host is lost, report that instead of the cancellation.
		if lostErr, ok := errors.AsType[*hostLostError](context.Cause(ctx)); ok && err != nil {
			err = lostErr
		}
		e.updates <- stepUpdate{task: step, err: err}
	})
	return true
}

// joinTurn adds a step to the turn of its host: the time for which the host counts as out of service. It opens the turn
// if necessary, which starts the beforeDrain hook. The returned function waits for that hook and returns its error.
func (e *execution) joinTurn(step *task) (await func() error) {
	if !step.needsTurn() {
		return noHook
	}

	h := step.target
	change := groupChange{group: h.pace.Group, step: step.Key()}
	waitsAfterTurn := h.pace.Pause > 0 || h.pace.AfterReady.IsSet()
	// The first host of a group that gets a change is its canary: the others wait for its pause and afterReady hook.
	canary := waitsAfterTurn && !e.pacer.tried[change]
	if h.turn == nil {
		var err error
		// This is a channel and not a sync.Once, because waiting for a Once would stop the clock of testing/synctest.
		begun := make(chan struct{})
		awaitBegin := func() error {
			<-begun
			return err
		}
		// A turn with a hook or a pause is stored, so that a later run can finish it.
		turn := &hostTurn{recorded: waitsAfterTurn || h.pace.BeforeDrain.IsSet(), begin: awaitBegin}
		e.setTurn(h, turn)
		e.goroutines.Go(func() {
			defer close(begun)
			err = e.beginTurn(h, turn.recorded, canary)
		})
	}

	h.turn.changes = append(h.turn.changes, change)
	h.turn.canary = h.turn.canary || canary
	e.pacer.zone = cmp.Or(h.pace.Zone, e.pacer.zone)
	return h.turn.begin
}

// beginTurn runs beforeDrain, and then records the turn. A run that is killed in between repeats the command.
func (e *execution) beginTurn(h *hostState, recorded, canary bool) error {
	err := e.runHook(h.name, h.pace.BeforeDrain)
	if err == nil && recorded {
		err = e.o.Turns.RecordTurn(e.connecting, h.name, &facts.OpenTurn{Canary: canary})
	}
	switch {
	case e.connecting.Err() != nil:
		return errInterrupted
	case err != nil: // not wrapped, because a lost connection in it concerns another host
		return fmt.Errorf("%w: %s", ErrNotBegun, err.Error())
	}
	return nil
}

// settleSlots decides whether the host of a step that has ended with err still counts as disrupted. The step keeps its
// slots in the disruption groups until a proof or an uncordon, returns them unused, or releases them with its outcome.
func (e *execution) settleSlots(step *task, err error) {
	keptForProof := e.endChange(step, err)
	uncordonFollows := step.until != nil && step.until.state < done
	switch {
	case keptForProof: // the proof releases the slots
	case errors.Is(err, ErrNotBegun): // the turn could not begin, so the host is unchanged
		step.target.turn.state = turnFailed
		e.countTurns()
		step.returnSlots()
	case errors.Is(err, ErrUnsafe) && !step.admitted: // refused before it changed anything
		step.returnSlots()
	case uncordonFollows && err == nil: // a drain keeps its slots until the uncordon has ended
		step.until.slotHolders = append(step.until.slotHolders, step)
	default:
		step.releaseSlots(err == nil)
	}
}

// startTurnEnds starts to end the turns of the hosts that are back in service, and returns their number.
func (e *execution) startTurnEnds() (started int) {
	for _, h := range e.inTurn {
		if h.turn.state != turnOpen || h.pace.KeepsTurn || h.isBusy() || !h.isBack() {
			continue
		}
		h.turn.state = turnEnding
		started++
		follows := func(other string) bool { return other != h.name && e.host(other).hasTurnsLeft() }
		pauses := h.turn.canary && h.pace.Pause > 0 && slices.ContainsFunc(e.groups[h.pace.Group].Members, follows)
		e.goroutines.Go(func() { e.turnEnds <- turnEnd{host: h, err: e.finishTurn(h, pauses)} })
	}
	return started
}

// finishTurn pauses before afterReady, so that the command can check for alerts that fired meanwhile.
func (e *execution) finishTurn(h *hostState, pauses bool) error {
	if pauses {
		e.event(event.Event{Kind: event.Note, Host: h.name,
			Message: fmt.Sprintf("pausing for %s after the canary (rollout.canaryPause)", h.pace.Pause)})
		if !e.pause(e.connecting, h.pace.Pause) {
			return errInterrupted
		}
	}
	if err := e.runHook(h.name, h.pace.AfterReady); err != nil || !h.turn.recorded {
		return err
	}
	return e.o.Turns.RecordTurn(e.connecting, h.name, nil)
}

// endTurn handles the result of finishTurn, which runs the pause and the afterReady hook that end a host's turn (its
// period out of service). After a success, the host is back in service and its changes need no further canary. After a
// failure, the turn stays open and stops the rollout.
func (e *execution) endTurn(end turnEnd) {
	h := end.host
	turn := h.turn
	err := end.err
	switch {
	case err == nil:
		e.setTurn(h, nil)
		for _, change := range turn.changes {
			e.pacer.tried[change] = true
		}
	case errors.Is(err, errInterrupted), e.connecting.Err() != nil:
		e.handleInterrupt()
	default:
		turn.state = turnFailed
		// If an earlier run left the turn open, the failure is not final: another round may repair its cause.
		if turn.inherited {
			err = BlockedForNowError{err}
		}
		id := plan.StepID{Host: h.name, Name: TurnStep}
		e.result.Failed = append(e.result.Failed, Failure{Step: id, Err: err})
		e.event(event.Event{Kind: event.StepFailed, Host: h.name, Step: TurnStep, Error: err.Error()})
	}
}

func (e *execution) runHook(host string, h plan.Hook) error {
	if !h.IsSet() {
		return nil
	}
	e.event(event.Event{Kind: event.Note, Host: host, Message: "running rollout." + h.Name})
	// A rerun repeats a failed hook too, so hooks must be idempotent.
	return AcrossPauses(e.connecting, e.o.Network, func() error { return e.o.Turns.RunHook(e.connecting, host, h) })
}
