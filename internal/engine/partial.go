package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// roundError marks the failure of a partial round, as opposed to an interrupt or a refusal to go on.
type roundError struct{ error }

func (e roundError) Unwrap() error { return e.error }

func (r Partial) explain(err error) error {
	if r.Explain == nil {
		return err
	}
	return r.Explain(err)
}

// runPartial runs the latest round until it has succeeded once, or has no retries left.
func (x *execution) runPartial(ctx context.Context) error {
	for retries := x.latest.Retries; ; retries-- {
		err := x.attempt(ctx)
		if _, failed := errors.AsType[roundError](err); !failed || retries <= 0 {
			return err
		}
		// A retry keeps its steps. With fresh facts, the operation could drop a step that failed halfway, or whose host
		// was lost, and the steps that depend on it would run.
		if err := x.refresh(ctx); err != nil {
			return err
		}
		if err := x.plan(ctx); err != nil {
			return err
		}
	}
}

// attempt runs the plan of a partial round once. It returns a roundError if a step failed, was skipped or was refused.
func (x *execution) attempt(ctx context.Context) error {
	if err := x.admit(); err != nil {
		return err
	}

	p := x.latest.plan
	refused := x.latest.Refused
	nothingToDo := countWork(p)+p.Counts().Blocked+len(refused) == 0
	if nothingToDo {
		return x.endOpenTurns(ctx) // an earlier run may have left hosts in the middle of their turn in a rollout
	}
	if !x.latest.Minor { // a round that only updates records does not restart the user's count of steps
		x.event(event.Event{Kind: event.RoundStarted, Total: len(p.Steps) + len(refused)})
	}

	for _, f := range refused {
		// Refused steps never run, but the user sees them as failed steps.
		x.event(event.Event{Kind: event.StepStarted, Host: f.Step.Host, Step: f.Step.Name})
		x.event(event.Event{Kind: event.StepFailed, Host: f.Step.Host, Step: f.Step.Name, Error: f.Err.Error()})
	}

	if err := x.runSteps(ctx, p); err != nil {
		return err
	}

	// Later operations of this run see these steps in Snapshot.Failed.
	for _, f := range slices.Concat(refused, x.result.Failed, x.result.Skipped) {
		x.failed = append(x.failed, f.Step)
	}

	if err := partialError(p, x.result, refused); err != nil {
		return roundError{err}
	}
	return nil
}

// planPartial plans a partial round, which describes only some changes and so removes no orphans. It fails if the
// state of any resource cannot be observed.
func (x *execution) planPartial(ctx context.Context, in plan.Input) (*plan.Plan, error) {
	var observed, unobserved []string
	listed := map[string]bool{}
	for _, s := range in.Steps {
		if listed[s.Host] {
			continue
		}
		listed[s.Host] = true
		in.Hosts = append(in.Hosts, s.Host)
		// A host whose first step is a full reset is not observed, so that it can be reset even if its records are
		// unreadable.
		if s.Action == (plan.Reset{WithData: true}) {
			unobserved = append(unobserved, s.Host)
		} else {
			observed = append(observed, s.Host)
		}
	}

	differences, failed, err := x.compare(ctx, in.Steps, observed, nil)
	if err != nil {
		return nil, err
	}

	for _, host := range observed {
		if err := failed[host]; err != nil {
			return nil, onHost(host, err)
		}
	}

	for _, host := range unobserved {
		differences[host] = plan.Difference{}
	}

	in.Found = differences
	p, err := plan.Make(in)
	if err != nil {
		return nil, err
	}

	for _, c := range p.Steps {
		if len(c.Unknown) > 0 {
			r := c.Unknown[0]
			return nil, fmt.Errorf("%s: %s: %w: %s", c.Title(), kinds.Display(r.Resource), run.ErrUnknown, r.Text)
		}
	}
	return p, nil
}
