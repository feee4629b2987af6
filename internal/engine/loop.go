package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// maxRounds limits how often one operation is planned and run. Operations that need many rounds make progress in each.
const maxRounds = 70

// Loop runs operations. It is the only code that runs steps, so its safety rules hold for every operation.
type Loop struct {
	Target Target
	Events event.Sink
	// Force overrides the blocking findings that warn of a loss, as far as they appear in an operation's first plan.
	Force bool
	// ConfirmRemovals is called before removals from a cluster with deletion protection, and returns nil once the user
	// has given the cluster's name. Without it, such removals are refused.
	ConfirmRemovals func(*ProtectedError) error
	// Steps holds further options for running steps. The zero value is valid.
	Steps run.Options
	// Recorder writes the run into the history. It may be nil.
	Recorder *Recorder
	Hooks
}

// progress holds what the loop remembers between the rounds of a run.
type progress struct {
	confirmed bool
	// stale is true if steps have run since the facts were gathered.
	stale  bool
	failed []plan.StepID
	// latest is the round that was planned last.
	latest plannedRound
	// warned holds the warnings that were emitted as events.
	warned map[plan.Warning]bool

	// The remaining fields start afresh with each operation.

	// agreed holds the losses that --force overrode in the first plan. It is nil until that plan is confirmed.
	agreed    map[string]bool
	announced plan.Announcement
	result    run.Result
	changed   map[string]bool
	// ran is true once a round of the operation has run.
	ran bool
	// applications is the part of the first plan that concerns manifests and charts. It is nil if the operation does
	// not apply them.
	applications *plan.Plan
	// last is the plan of the Complete.Last steps, once only the applications precede them. recordedSuccess is true
	// once it has run.
	last            *plan.Plan
	recordedSuccess bool
}

// Run plans and runs an operation, and those that follow it, until they are finished. It returns the last snapshot. If
// ctx is canceled, the steps in progress on the hosts are completed.
func (l Loop) Run(ctx context.Context, op Operation) (Snapshot, error) {
	var at progress
	err := l.runOperations(ctx, op, &at)
	l.Recorder.end(ctx, &at, err)
	return at.latest.Snapshot, err
}

func (l Loop) runOperations(ctx context.Context, op Operation, at *progress) error {
	var failures []error
	for op != nil {
		err := l.finishApplications(ctx, op, at, l.finish(ctx, op, at))
		if failure := l.recordSuccess(ctx, at); failure != nil {
			err = failure
		}
		r := at.latest.Round
		if failure, ok := errors.AsType[roundError](err); ok {
			if err = r.explain(failure.error); r.KeepGoing {
				failures, err = append(failures, err), nil
			}
		}
		if err != nil {
			if len(failures) > 0 && !errors.Is(err, ErrInterrupted) {
				err = errors.Join(append(failures, err)...)
			}
			return err
		}
		if r.Irreversible {
			ctx = context.WithoutCancel(ctx)
		}
		op = r.Then
	}
	return errors.Join(failures...)
}

// roundError marks the failure of a partial round, as opposed to an interrupt or a refusal to go on.
type roundError struct{ error }

func (e roundError) Unwrap() error { return e.error }

func (r Round) explain(err error) error {
	if r.Explain == nil {
		return err
	}
	return r.Explain(err)
}

// finish plans and runs the rounds of one operation, without its application steps.
func (l Loop) finish(ctx context.Context, op Operation, at *progress) error {
	at.agreed, at.result, at.changed = nil, run.Result{}, map[string]bool{}
	at.ran, at.applications, at.last, at.recordedSuccess = false, nil, nil, false
	for round := 1; round <= maxRounds; round++ {
		if at.stale {
			if err := l.Target.Refresh(ctx); err != nil {
				return err
			}
			at.stale = false
		}
		// A retry keeps its steps. With fresh facts, the operation could drop a step that failed halfway, or whose host
		// was lost, and the steps that depend on it would run.
		if retry := round > 1 && at.latest.Complete == nil; !retry {
			if err := l.next(ctx, op, at); err != nil {
				return err
			}
		}
		if round == 1 {
			l.previewApplications(ctx, at)
		}
		if err := l.plan(ctx, at); err != nil {
			return err
		}
		if err := l.admit(ctx, at); err != nil {
			return err
		}
		if at.latest.Complete == nil {
			err := l.runPartial(ctx, at)
			if _, failed := errors.AsType[roundError](err); !failed || round > at.latest.Retries {
				return err
			}
		} else if finished, err := l.runComplete(ctx, op, at); finished || err != nil {
			return err
		}
	}
	return fmt.Errorf(
		"internal error, please report it: changes remain after %d rounds; \"kubewright plan\" shows them", maxRounds)
}

// admit asks for confirmation of the first plan of a run, and rejects a later plan of an operation that is more
// destructive than its first.
func (l Loop) admit(ctx context.Context, at *progress) error {
	p := at.latest.plan
	if at.agreed == nil {
		if err := l.agree(ctx, at); err != nil {
			return err
		}
	}
	at.announced.Withhold(p)
	if surprises := at.announced.Exceeded(p); len(surprises) > 0 {
		p.Problems = append(p.Problems, surprises...)
		return &IncompleteError{Plan: p, Result: at.result}
	}
	l.reportWarnings(at, p)
	return nil
}

// agree obtains the user's consent to the first plan of an operation, and records what that consent covers.
func (l Loop) agree(ctx context.Context, at *progress) error {
	shown := at.shown()
	l.reportWarnings(at, shown)
	if !at.confirmed && l.Confirm != nil {
		if err := l.Confirm(shown); err != nil {
			return err
		}
	}
	if err := l.safeguard(ctx, &at.latest, shown); err != nil {
		return err
	}
	at.confirmed, at.agreed, at.announced = true, map[string]bool{}, shown.Announcement()
	for _, q := range shown.Overridden() {
		at.agreed[q.Loss] = true
	}
	return nil
}

// runPartial runs the latest round, which is partial, once.
func (l Loop) runPartial(ctx context.Context, at *progress) error {
	p, refused := at.latest.plan, at.latest.Refused
	if countWork(p)+p.Counts().Blocked+len(refused) == 0 {
		return nil
	}
	if !at.latest.Minor {
		l.event(event.Event{Kind: event.RoundStarted, Total: len(p.Steps) + len(refused)})
	}
	for _, f := range refused {
		l.event(event.Event{Kind: event.StepStarted, Host: f.Step.Host, Step: f.Step.Name})
		l.event(event.Event{Kind: event.StepFailed, Host: f.Step.Host, Step: f.Step.Name, Error: f.Err.Error()})
	}
	if err := l.runSteps(ctx, at, p); err != nil {
		return err
	}
	for _, f := range slices.Concat(refused, at.result.Failed, at.result.Skipped) {
		at.failed = append(at.failed, f.Step)
	}
	if err := partialError(p, at.result, refused); err != nil {
		return roundError{err}
	}
	return nil
}

// runComplete runs the latest round, which is complete, and reports whether the operation is finished.
func (l Loop) runComplete(ctx context.Context, op Operation, at *progress) (finished bool, err error) {
	p, c := at.latest.plan, at.latest.Complete
	for i := range p.Steps {
		if p.Steps[i].Work() {
			at.changed[p.Steps[i].Host] = true
		}
	}
	settled := p.Empty() || onlyLastLeft(p, c.Last)
	if settled && l.Verify != nil { // verify before the last steps record success
		if err := l.Verify(ctx, at.changed, at.latest.canRollBack); err != nil {
			return false, err
		}
	}
	if settled {
		at.last = new(*p)
		p.Steps = withoutStep(slices.Clone(p.Steps), c.Last)
	}
	work := countWork(p)
	if work == 0 {
		return true, l.nothingLeft(at)
	}
	l.event(event.Event{Kind: event.RoundStarted, Total: work})
	if err := l.runSteps(ctx, at, p); err != nil {
		return false, err
	}
	if at.result.Done == 0 || hasPermanentFailure(at.result) && !l.advanced(ctx, op, c) {
		return false, &IncompleteError{p, at.result, at.latest.canRollBack}
	}
	return false, nil
}

// recordSuccess runs the Complete.Last steps if they are due. They change nothing else, so no further plan follows.
func (l Loop) recordSuccess(ctx context.Context, at *progress) error {
	p := at.last
	if p == nil {
		return nil
	}
	p.Missing = at.latest.plan.Missing // includes the hosts that were lost during the applications
	p.Steps = slices.DeleteFunc(p.Steps, func(s plan.StepChange) bool { return p.Missing[s.Host] != "" })
	if work := countWork(p); work > 0 {
		l.event(event.Event{Kind: event.RoundStarted, Total: work})
		if err := l.runSteps(ctx, at, p); err != nil {
			return err
		}
		if at.result.Done == 0 || hasPermanentFailure(at.result) {
			return &IncompleteError{p, at.result, at.latest.canRollBack}
		}
	}
	at.recordedSuccess = true
	return nil
}

// runSteps runs a plan.
func (l Loop) runSteps(ctx context.Context, at *progress, p *plan.Plan) (err error) {
	if err := l.Recorder.beforeSteps(ctx, at.latest, p); err != nil {
		return err
	}
	o := l.Steps
	o.Host, o.Events, o.Interrupt, o.Broken = l.Target.Host, l.Events, ctx.Done(), at.result.Broken
	at.stale, at.ran = true, true
	at.result, err = run.Run(context.WithoutCancel(ctx), p, o)
	if err == nil && at.result.Interrupted {
		return ErrInterrupted
	}
	return err
}

// advanced reports whether the steps that just ran advanced urgent work.
func (l Loop) advanced(ctx context.Context, op Operation, c *Complete) bool {
	if c.Advanced == nil || l.Target.Refresh(ctx) != nil {
		return false
	}
	needs := op.Needs()
	needs.Details = nil
	now, err := l.Target.Snapshot(ctx, needs)
	return err == nil && c.Advanced(now)
}

// nothingLeft returns the result of an operation whose latest plan has no work.
func (l Loop) nothingLeft(at *progress) error {
	p := at.latest.plan
	for _, note := range at.latest.Complete.Reminders {
		l.event(event.Event{Kind: event.Note, Message: note})
	}
	if p.Empty() {
		return nil
	}
	return &IncompleteError{p, at.result, at.latest.canRollBack}
}

func (l Loop) event(v event.Event) {
	v.Time = time.Now()
	l.Events(v)
}

// hasPermanentFailure reports whether a step failed in a way that planning and running again would only repeat. Some
// failures are temporary: another host can take over the cluster-wide steps of a lost host, and repairs just made may
// allow a disruption that was refused as unsafe.
func hasPermanentFailure(r run.Result) bool {
	return slices.ContainsFunc(r.Failed, func(f run.Failure) bool {
		_, forNow := errors.AsType[run.BlockedForNowError](f.Err)
		return !isLost(f.Err) && !forNow && !errors.Is(f.Err, run.ErrHostLost) && !errors.Is(f.Err, run.ErrUnknown) &&
			!errors.Is(f.Err, run.ErrUnsafe)
	})
}
