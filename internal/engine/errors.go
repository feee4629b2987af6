package engine

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// IncompleteError reports that a run ended before the cluster reached the desired state.
type IncompleteError struct {
	Plan   *plan.Plan
	Result run.Result
	// CanRollBack is true if the control planes store an earlier cluster file with which the cluster was healthy.
	CanRollBack bool
}

func (e *IncompleteError) Error() string {
	var lines, stated []string
	for _, name := range e.Plan.Hosts {
		if why, ok := e.Plan.Missing[name]; ok {
			stated = append(stated, why)
			if !strings.HasPrefix(why, name) {
				why = name + ": " + why
			}
			lines = append(lines, why)
		}
	}
	for _, p := range e.Plan.Problems {
		if p.Blocks {
			lines, stated = append(lines, p.String()), append(stated, p.Message)
		}
	}
	lines = append(lines, describeFailed(e.Result.Failed)...)
	lines = append(lines, describeSkipped(e.Result.Skipped, stated)...)
	for _, s := range e.Plan.Steps {
		if err := e.Plan.Failed[s.StepID]; err != nil && len(lines) == 0 {
			lines = describeSkipped([]run.Failure{{Step: s.StepID, Err: err}}, nil)
		}
	}
	if len(lines) == 0 {
		lines = append(lines, "changes remain, but retrying made no progress; run \"kubewright plan\" to see them")
	}
	lines = words.Truncate(lines, 20)
	return "the run did not complete:\n  " + strings.Join(lines, "\n  ")
}

// describeFailed returns one line for each failed step. It states a long cause only once.
func describeFailed(all []run.Failure) (lines []string) {
	const long = 100
	first := map[string]plan.StepID{}
	for _, f := range all {
		cause := strings.TrimPrefix(f.Err.Error(), f.Step.Host+": ")
		if step, stated := first[cause]; stated {
			cause = "the same error as " + step.Display()
		} else if len(cause) > long {
			first[cause] = f.Step
		}
		lines = append(lines, fmt.Sprintf("%s: %s: %s", f.Step.Host, stepname.Display(f.Step.Name), cause))
	}
	return lines
}

// describeSkipped returns one line for each reason why steps were skipped, without the causes already stated.
func describeSkipped(all []run.Failure, stated []string) []string {
	var reasons []string
	steps := map[string][]string{}
	for _, f := range all {
		why := f.Err.Error()
		if steps[why] == nil {
			reasons = append(reasons, why)
		}
		steps[why] = append(steps[why], f.Step.Display())
	}
	for i, why := range reasons {
		names := words.Truncate(steps[why], 10)
		for _, cause := range stated {
			why = strings.TrimSuffix(why, ": "+cause)
		}
		reasons[i] = fmt.Sprintf("not started because %s: %s", why, strings.Join(names, ", "))
	}
	return reasons
}

// ErrDeclined is returned when the user declines a plan.
var ErrDeclined = errors.New("nothing was changed")

// ErrInterrupted is returned when a run was interrupted, after the work in progress has finished.
var ErrInterrupted = errors.New(
	"interrupted: the running steps finished and the rest were not started; run the command again to continue")

// partialError returns the error of a partial round that ran, or nil if all its steps succeeded.
func partialError(p *plan.Plan, result run.Result, refused []run.Failure) error {
	all := lists.Map(refused, func(f run.Failure) error { return f.Err })
	for _, f := range result.Failed {
		all = append(all, onHost(f.Step.Host, f.Err))
	}
	switch {
	case len(result.Failed) > 0:
	case len(result.Skipped) > 0:
		f := result.Skipped[0]
		all = append(all, fmt.Errorf("%s: %s: skipped: %w", f.Step.Host, stepname.Display(f.Step.Name), f.Err))
	case result.Done < countWork(p): // a finding blocked some steps
		all = append(all, &IncompleteError{Plan: p, Result: result})
	}
	return errors.Join(all...)
}

// onHost returns the error with the host's name in front, unless it already starts with it.
func onHost(host string, err error) error {
	if strings.HasPrefix(err.Error(), host+": ") {
		return err
	}
	return fmt.Errorf("%s: %w", host, err)
}
