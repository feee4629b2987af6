package run

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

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

// errNotBegun marks the error of a step whose host could not begin its turn.
var errNotBegun = errors.New("the step did not start")

type turnState int

const (
	turnOpen turnState = iota
	turnEnding
	turnFailed
)

// hostTurn is the time for which a host counts as out of service. It consists of beforeDrain, the host's steps, its
// proof, its uncordon, the pause if it is a canary, and afterReady. A host whose next step must wait for other hosts
// ends its turn, and takes another later.
type hostTurn struct {
	plan.Pace
	host  string
	state turnState
	// begin waits for beforeDrain. Each step of the turn calls it first.
	begin func() error
	// changes lists the steps of the turn. canary is true if the group must wait for the result of one of them.
	changes []turn
	canary  bool
	// recorded is true if the turn is stored until it has ended.
	recorded bool
	// inherited is true if an earlier run left the turn open. No other turn begins before it has ended. While
	// awaitsSteps is true, it includes all remaining steps of its host, which may finish or undo the change.
	inherited, awaitsSteps bool
}

type turnEnd struct {
	turn *hostTurn
	err  error
}

func noHook() error { return nil }

// joinTurn adds a step that is about to start to the turn of its host, and opens that turn if necessary.
func (e *execution) joinTurn(n *node) {
	if n.beginTurn = noHook; !e.needsTurn(n) {
		return
	}
	host := n.Member()
	p := e.pacer.paces[host]
	change, waits := turn{p.Group, n.Key()}, p.Pause > 0 || p.AfterReady.IsSet()
	canary := waits && !e.pacer.tried[change]
	t := e.pacer.turns[host]
	if t == nil {
		t = &hostTurn{host: host, Pace: p, recorded: waits || p.BeforeDrain.IsSet()}
		var err error
		begun := make(chan struct{}) // waiting for a sync.Once would stop the clock of testing/synctest
		t.begin = func() error { <-begun; return err }
		e.goroutines.Go(func() {
			defer close(begun)
			err = e.beginTurn(t, canary)
		})
		e.pacer.turns[host] = t
	}
	t.changes, t.canary, n.beginTurn = append(t.changes, change), t.canary || canary, t.begin
	if p.Zone != "" {
		e.pacer.zone = p.Zone
	}
}

// beginTurn runs beforeDrain, and then records the turn. A run that is killed in between repeats the command.
func (e *execution) beginTurn(t *hostTurn, canary bool) error {
	err := e.runHook(t, t.BeforeDrain)
	if err == nil && t.recorded {
		err = e.o.Turns.RecordTurn(e.connecting, t.host, &facts.OpenTurn{Canary: canary})
	}
	switch {
	case e.connecting.Err() != nil:
		return errInterrupted
	case err != nil: // not wrapped, because a lost connection in it concerns another host
		return fmt.Errorf("%w: %s", errNotBegun, err.Error())
	}
	return nil
}

func (e *execution) runHook(t *hostTurn, h plan.Hook) error {
	if !h.IsSet() {
		return nil
	}
	e.event(event.Event{Kind: event.Note, Host: t.host, Message: "running rollout." + h.Name})
	return e.o.Turns.RunHook(e.connecting, t.host, h)
}

// startTurnEnds starts to end the turns of the hosts that are back in service, and returns their number.
func (e *execution) startTurnEnds() (started int) {
	for host, t := range e.pacer.turns {
		if t.state != turnOpen || t.KeepsTurn || e.isBusy(t) || !e.isBack(host) {
			continue
		}
		t.state = turnEnding
		started++
		pauses := t.canary && t.Pause > 0 && slices.ContainsFunc(e.groups[t.Group].Members, func(other string) bool {
			return other != host && e.hasTurnsLeft(other)
		})
		e.goroutines.Go(func() { e.pacer.ends <- turnEnd{t, e.finishTurn(t, pauses)} })
	}
	return started
}

// finishTurn pauses before afterReady, so that the command can check for alerts that fired meanwhile.
func (e *execution) finishTurn(t *hostTurn, pauses bool) error {
	if pauses {
		e.event(event.Event{Kind: event.Note, Host: t.host,
			Message: fmt.Sprintf("pausing for %s after the canary (rollout.canaryPause)", t.Pause)})
		if !e.pause(e.connecting, t.Pause) {
			return errInterrupted
		}
	}
	if err := e.runHook(t, t.AfterReady); err != nil || !t.recorded {
		return err
	}
	return e.o.Turns.RecordTurn(e.connecting, t.host, nil)
}

func (e *execution) endTurn(end turnEnd) {
	switch t, err := end.turn, end.err; {
	case err == nil:
		delete(e.pacer.turns, t.host)
		for _, change := range t.changes {
			e.pacer.tried[change] = true
		}
	case errors.Is(err, errInterrupted), e.connecting.Err() != nil:
		e.interrupted()
	default:
		if t.state = turnFailed; t.inherited { // a repair elsewhere may need another round
			err = BlockedForNowError{err}
		}
		e.result.Failed = append(e.result.Failed, Failure{plan.StepID{Host: t.host, Name: TurnStep}, err})
		e.event(event.Event{Kind: event.StepFailed, Host: t.host, Step: TurnStep, Error: err.Error()})
	}
}
