package engine

import (
	"errors"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// maxCauses limits each part of an error separately, so that no kind of problem displaces another.
const maxCauses = 10

// IncompleteError reports that a run ended before the cluster reached the desired state.
type IncompleteError struct {
	Plan   *plan.Plan
	Result run.Result
}

// Error lists the failed steps, the blocking findings, the unreachable hosts and the skipped steps, in that order.
func (e *IncompleteError) Error() string {
	steps := e.Plan.Index()
	var statedCauses []string
	var problems []hostrange.Message
	for _, p := range e.Plan.Problems {
		if p.Blocks() {
			problems = append(problems, hostrange.Message{Host: p.Host, Text: p.String()})
			statedCauses = append(statedCauses, p.Message)
		}
	}

	var lines []string
	for _, part := range [][]string{describeFailed(steps, e.Result.Failed), hostrange.Merge(problems),
		e.Plan.DescribeMissing(), describeSkipped(steps, e.Result.Skipped, statedCauses)} {
		lines = append(lines, words.Truncate(part, maxCauses)...)
	}

	// If nothing else explains the result, name the first step that counted as failed before the plan ran.
	for _, s := range e.Plan.Steps {
		if err := e.Plan.Failed[s.StepID]; err != nil && len(lines) == 0 {
			lines = describeSkipped(steps, []run.Failure{{Step: s.StepID, Err: err}}, nil)
		}
	}

	if len(lines) == 0 {
		lines = append(lines, "changes remain, but retrying made no progress; run \"kubewright plan\" to see them")
	}
	return "the run did not complete:\n  " + strings.Join(lines, "\n  ")
}

// describeFailed returns one line for each step and cause. It states a long cause only for one kind of step.
func describeFailed(steps plan.StepIndex, failures []run.Failure) []string {
	const longCause = 100
	firstByCause := map[string]*plan.Step{}
	return hostrange.Merge(lists.Map(failures, func(f run.Failure) hostrange.Message {
		s := steps.Step(f.Step)
		cause := f.Step.Cause(f.Err.Error())
		if other := firstByCause[cause]; other != nil && other.Key() != s.Key() {
			cause = fmt.Sprintf("the same error as %q", other.Title())
		} else if other == nil && len(cause) > longCause {
			firstByCause[cause] = s
		}
		return hostrange.Message{Host: s.Subject(), Text: s.Title() + ": " + cause}
	}))
}

// describeSkipped returns one line for each reason why steps were skipped, without the causes already stated.
func describeSkipped(steps plan.StepIndex, failures []run.Failure, statedCauses []string) (lines []string) {
	key := func(f run.Failure) plan.Key { return steps.Step(f.Step).Key() }
	subject := func(f run.Failure) string { return steps.Step(f.Step).Subject() }
	for _, skipped := range lists.Group(failures, func(f run.Failure) string { return f.Err.Error() }) {
		names := lists.Map(lists.Group(skipped, key), func(sameStep []run.Failure) string {
			name := stepname.Display(string(key(sameStep[0])))
			hosts := hostrange.Format(lists.Map(sameStep, subject))
			if hosts == "" {
				return name
			}
			return name + " (" + hosts + ")"
		})
		why := skipped[0].Err.Error()
		for _, cause := range statedCauses {
			why = strings.TrimSuffix(why, ": "+cause)
		}

		cause, advice, hasAdvice := strings.Cut(why, "\n")
		line := fmt.Sprintf("not started because %s: %s", cause, words.Join(names, maxCauses))
		if hasAdvice {
			line += "\n" + advice
		}
		lines = append(lines, line)
	}
	return lines
}

// ErrDeclined is returned when the user declines a plan.
var ErrDeclined = errors.New("nothing was changed")

// ErrInterrupted is returned when a run was interrupted, after the work in progress has finished.
var ErrInterrupted = errors.New(
	"interrupted: the running steps finished and the rest were not started; run the command again to continue")

// partialError returns the error of a partial round that ran, or nil if all its steps succeeded.
func partialError(p *plan.Plan, result run.Result, refused []run.Failure) error {
	all := lists.Map(refused, func(f run.Failure) error { return f.Err })
	switch {
	case len(result.Failed) > 0:
		all = append(all, &failedStepsError{p.Index(), result.Failed})
	case len(result.Skipped) > 0:
		f := result.Skipped[0]
		all = append(all, fmt.Errorf("%s: skipped: %w", p.Index().Step(f.Step).Title(), f.Err))
	case result.Done < countWork(p): // a finding blocked some steps
		all = append(all, &IncompleteError{Plan: p, Result: result})
	}
	return errors.Join(all...)
}

// failedStepsError wraps the errors of steps, and merges those with the same cause in its text.
type failedStepsError struct {
	steps  plan.StepIndex
	failed []run.Failure
}

func (e *failedStepsError) Error() string {
	return strings.Join(describeFailed(e.steps, e.failed), "\n")
}

func (e *failedStepsError) Unwrap() []error {
	return lists.Map(e.failed, func(f run.Failure) error { return f.Err })
}

// FailedSteps returns the steps whose failure ended a partial round with err, or nil if err has another cause.
func FailedSteps(err error) []run.Failure {
	if e, ok := errors.AsType[*failedStepsError](err); ok {
		return e.failed
	}
	return nil
}

// onHost returns the error with the host's name in front, unless it already starts with it.
func onHost(host string, err error) error {
	if strings.HasPrefix(err.Error(), host+": ") {
		return err
	}
	return fmt.Errorf("%s: %w", host, err)
}
