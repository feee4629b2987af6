package engine

import (
	"context"
	"errors"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// Loop runs operations. It is the only code that runs steps, so its safety rules hold for every operation.
type Loop struct {
	Target Target
	Events event.Sink
	// Allow overrides the blocking findings that warn of a loss, as far as they appear in an operation's first plan.
	Allow condition.Allowed
	// ConfirmRemovals is called before removals from a cluster with deletion protection, and returns nil once the user
	// has given the cluster's name. Without it, such removals are refused.
	ConfirmRemovals func(*ProtectedError) error
	// NeedsTouch reports whether the user must confirm each login. It may be nil.
	NeedsTouch func() bool
	// LiveHostRemedies is Session.LiveHostRemedies. It may be nil.
	LiveHostRemedies func(context.Context, facts.UnreachableHosts) map[string]string
	// Steps holds further options for running steps. The zero value is valid.
	Steps run.Options
	// Recorder writes the run into the history. It may be nil.
	Recorder *Recorder
	Hooks
}

// execution holds what the loop remembers between the rounds of a run.
type execution struct {
	loop      Loop
	confirmed bool
	// stale is true if steps have run since the facts were gathered.
	stale  bool
	failed []plan.StepID
	// latest is the round that was planned last.
	latest plannedRound
	// warned holds the warnings that were emitted as events.
	warned map[plan.Finding]bool
	// liveRemedies holds the result of LiveHostRemedies for each examined host. It is empty unless the host is alive.
	liveRemedies map[string]string
	operationState
}

// operationState starts afresh with each operation.
type operationState struct {
	op Operation
	// agreed holds the losses that --allow overrode in the first plan. It is nil until that plan is confirmed.
	agreed    map[string]bool
	announced plan.Announcement
	// applications is the applications' part of the first plan, or nil if the operation leaves them unchanged.
	applications *plan.Plan
	result       run.Result
	reverts      revertWatch
	// showedWork is true if the first plan has work. Otherwise the user was not asked to confirm it.
	showedWork bool
	// repairing lists the sick workers that are skipped unless their first steps repair them.
	repairing []string
	// changed holds the hosts that had work in a complete round.
	changed map[string]bool
	// successPlan is the plan of plan.SuccessPhase once it is due, which it can be despite unreachable hosts.
	successPlan *plan.Plan
	// onlyUnhealthy is true if the cluster's latest failure was that of a check, and not of a change or a host.
	onlyUnhealthy bool
	// ran is true once a round has run, and recordedSuccess once plan.SuccessPhase has.
	ran, recordedSuccess bool
}

// Plan returns the plan of an operation's first round. It changes nothing.
func (l Loop) Plan(ctx context.Context, op Operation) (*plan.Plan, error) {
	x := &execution{loop: l}
	if err := x.begin(ctx, op); err != nil {
		return nil, err
	}
	return x.shown(), nil
}

// Run plans and runs an operation, and those that follow it, until they are finished. It returns the last snapshot. If
// ctx is canceled, the steps in progress on the hosts are completed.
func (l Loop) Run(ctx context.Context, op Operation) (Snapshot, error) {
	x := &execution{loop: l, warned: map[plan.Finding]bool{}}
	err := x.runOperations(ctx, op)
	l.Recorder.end(ctx, x, err)
	return x.latest.Snapshot, err
}

// runOperations runs op and the operations that follow it through Round.Then. It stops at the first error, except that
// the failure of a round with KeepGoing is collected and returned at the end.
func (x *execution) runOperations(ctx context.Context, op Operation) error {
	var failures []error
	for op != nil {
		err := x.runOperation(ctx, op)
		round := x.latest.Round
		if failure, roundFailed := errors.AsType[roundError](err); roundFailed {
			err = round.explain(failure.error) // adds the round's consequences and advice
			if round.KeepGoing {
				failures = append(failures, err)
				err = nil
			}
		}
		if err != nil {
			// Report the collected failures too, unless the user interrupted the run.
			if len(failures) > 0 && !errors.Is(err, ErrInterrupted) {
				err = errors.Join(append(failures, err)...)
			}
			return err
		}

		if round.Irreversible {
			ctx = context.WithoutCancel(ctx) // the following operations must finish despite an interrupt
		}
		op = round.Then
	}
	return errors.Join(failures...)
}

// runOperation plans one operation, obtains the user's consent, repairs sick workers, and then runs its rounds.
func (x *execution) runOperation(ctx context.Context, op Operation) error {
	if err := x.begin(ctx, op); err != nil {
		return err
	}
	if err := x.agree(ctx); err != nil {
		return err
	}
	if err := x.repairSick(ctx); err != nil {
		return err
	}
	if x.latest.Complete != nil {
		return x.runComplete(ctx)
	}
	return x.runPartial(ctx)
}

// agree obtains the user's consent to the first plan of an operation, and records what that consent covers.
func (x *execution) agree(ctx context.Context) error {
	shown := x.shown()
	x.reportWarnings(shown)
	if !x.confirmed && x.loop.Confirm != nil {
		if err := x.loop.Confirm(shown); err != nil {
			return err
		}
	}
	if err := x.safeguard(ctx, &x.latest, shown); err != nil {
		return err
	}

	x.confirmed = true
	x.announced = shown.Announcement() // later plans must not be more destructive
	x.showedWork = countWork(shown) > 0

	// In later plans, --allow overrides only the losses that the user has seen here.
	x.agreed = map[string]bool{}
	for _, finding := range shown.Overridden() {
		x.agreed[finding.Loss] = true
	}
	return nil
}

// admit rejects the latest plan if it is more destructive than the operation's first.
func (x *execution) admit() error {
	if x.restrict(x.latest.plan) {
		return &IncompleteError{Plan: x.latest.plan, Result: x.result}
	}
	x.reportWarnings(x.latest.plan)
	return nil
}

// restrict removes unannounced restarts from a plan, adds blocking findings for unannounced destructive changes, and
// reports whether there are any.
func (x *execution) restrict(p *plan.Plan) bool {
	x.announced.Withhold(p)
	surprises := x.announced.Exceeded(p)
	p.Problems = append(p.Problems, surprises...)
	return len(surprises) > 0
}

// runRound announces a round and runs its plan. Failed steps are reported in the result.
func (x *execution) runRound(ctx context.Context, p *plan.Plan) (run.Result, error) {
	x.event(event.Event{Kind: event.RoundStarted, Total: len(p.Steps)})
	err := x.runSteps(ctx, p)
	return x.result, err
}

// runSteps records the run in the history, runs a plan, and stores the outcome in x.result. Failed steps are reported
// there, not as an error. If ctx is canceled, the running steps finish, and it returns ErrInterrupted.
func (x *execution) runSteps(ctx context.Context, p *plan.Plan) (err error) {
	if err := x.loop.Recorder.beforeSteps(ctx, x.latest, p); err != nil {
		return err
	}
	x.loop.Target.Authorize(lists.Map(p.Steps, func(c plan.StepChange) plan.Step { return c.Step }))
	options := x.loop.Steps
	options.Rollback = x.loop.Rollback
	options.Host = x.loop.Target.Host
	options.Events = x.loop.Events
	options.Interrupt = ctx.Done()
	options.Broken = x.result.Broken // hosts that did not recover in earlier rounds still count against the rollout

	// Urgent work continues despite failures, so it does not test hosts or take turns.
	urgent := x.latest.Complete != nil && x.latest.Complete.Advanced != nil
	if !urgent {
		options.Prover = x.loop.Prover
		options.Turns = x.loop.Turns
		options.LeaseHolders = x.loop.LeaseHolders
	}
	if x.checksCluster() {
		x.loop.Cluster.BeginCluster(ctx, x.clusterRound(), x.clusterChanges(p))
	}

	x.stale = true // the steps outdate the facts
	x.ran = true
	x.result, err = run.Run(context.WithoutCancel(ctx), p, options)
	if err == nil && x.result.Interrupted {
		return ErrInterrupted
	}
	return err
}

// reportWarnings emits an event for each warning in a plan that no earlier plan of the run had.
func (x *execution) reportWarnings(p *plan.Plan) {
	for _, w := range p.Warnings() {
		if !x.warned[w] {
			x.warned[w] = true
			x.event(event.Event{Kind: event.Warning, Host: w.Host, Message: w.Message, Planned: true})
		}
	}
}

func (x *execution) event(v event.Event) {
	v.Time = time.Now()
	x.loop.Events(v)
}
