package engine

import (
	"context"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// endOpenTurns finishes the waits that an earlier run left, when the latest plan has no work that would do so.
func (x *execution) endOpenTurns(ctx context.Context) error {
	p := *x.latest.plan
	if x.loop.Turns == nil || p.Pacing == nil || len(x.loop.Turns.OpenTurns()) == 0 {
		return nil
	}
	p.Steps = []plan.StepChange{}
	if err := x.runSteps(ctx, &p); err != nil || len(x.result.Failed) == 0 {
		return err
	}
	return &IncompleteError{Plan: &p, Result: x.result}
}
