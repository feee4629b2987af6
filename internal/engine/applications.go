package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// maxHostChanges limits how often applications move to another host because theirs was lost.
const maxHostChanges = 2

// applicationRun holds the state of the applications during one apply.
type applicationRun struct {
	x *execution
	// firstPlan is the applications' part of the plan that the user saw.
	firstPlan *plan.Plan
	// ended holds the steps that must not run again, with the error of those that failed.
	ended map[plan.StepID]error
	// started holds the steps that have run, and whether each had changes.
	started map[plan.StepID]bool
	// observed is true once rounds of applications have begun, which outdates the cluster's plan.
	observed bool
	// corrected is true if a step with changes has run since the cluster's last round.
	corrected bool
	// failures describes the failed steps, and err is the error that stopped the rounds of applications.
	failures []string
	err      error
	// blocked is true if a finding kept an entry from being applied.
	blocked bool
}

// unreadyError is the failure of a step that had nothing to change.
type unreadyError struct{ error }

func (e unreadyError) Unwrap() error { return e.error }

// convergeWithApplications runs the rounds of the cluster and of the applications, which are the user's manifests and
// charts. The providers go first: they are the applications that some of the cluster's steps require, such as a network
// plugin. The cluster's remaining steps follow, and then the other applications. Each application is observed
// separately, so a broken one blocks only the steps that come after it.
func (x *execution) convergeWithApplications(ctx context.Context) (clusterErr, applicationsErr error) {
	r := &applicationRun{x: x, firstPlan: x.applications, ended: map[plan.StepID]error{},
		started: map[plan.StepID]bool{}}
	clusterErr = r.applyProviders(ctx)
	if clusterErr == nil && r.err == nil {
		clusterErr = r.applyCluster(ctx)
	}
	r.applyRest(ctx, clusterErr)

	// If the cluster failed only its checks, an application that has changed since may have repaired it. Try once more.
	if r.corrected && x.onlyUnhealthy && r.mayRun(ctx, clusterErr) {
		// The application steps that never started or had no changes get another chance.
		maps.DeleteFunc(r.ended, func(id plan.StepID, _ error) bool { return !r.started[id] })
		clusterErr = r.applyCluster(ctx)
		r.applyRest(ctx, clusterErr)
	}

	clusterErr = r.suspectProviders(clusterErr) // names the changed providers as a possible cause
	if len(r.failures) == 0 {
		return clusterErr, r.err
	}
	clusterDone := clusterErr == nil && r.err == nil && len(x.latest.plan.Missing) == 0
	failed := &ApplicationsError{Failures: r.failures, ClusterDone: clusterDone, onlyUnready: r.onlyUnready()}
	return clusterErr, errors.Join(failed, r.err)
}

// onlyUnready reports whether all entries are known to match the cluster file, and the cluster needs none that failed.
func (r *applicationRun) onlyUnready() bool {
	if r.err != nil || r.blocked || len(r.failedByProviders()) > 0 {
		return false
	}
	for _, err := range r.ended {
		if _, unready := errors.AsType[unreadyError](err); err != nil && !unready {
			return false
		}
	}
	return true
}

// mayRun reports whether applications can run after the cluster's rounds have ended with clusterErr, which may be nil.
func (r *applicationRun) mayRun(ctx context.Context, clusterErr error) bool {
	return r.err == nil && (ctx.Err() == nil || clusterErr == nil) && r.x.admitsApplications()
}

// applyCluster runs the cluster's remaining steps.
func (r *applicationRun) applyCluster(ctx context.Context) error {
	r.corrected = false
	if r.observed {
		if err := r.x.replan(ctx); err != nil {
			return err
		}
	}
	if err := r.verifyBeforeDrains(ctx); err != nil {
		return err
	}
	return r.x.converge(ctx, r.failedByProviders)
}

// applyRest runs the application steps that have not ended.
func (r *applicationRun) applyRest(ctx context.Context, clusterErr error) {
	if r.mayRun(ctx, clusterErr) && r.due(clusterErr == nil) {
		// If nothing has run, the first plan is still current. If it shows no work, the user was not asked, and a new
		// observation must not lead to changes.
		r.failures, r.err = r.runRounds(ctx, r.x.heldBack, r.x.ran, clusterErr)
	}
}

// due reports whether the applications need rounds. clusterDone is true if the cluster's rounds ended without an error.
func (r *applicationRun) due(clusterDone bool) bool {
	x := r.x
	held := x.heldBack()
	// The steps that look for removed entries exist even if the cluster file lists no manifests or charts.
	hasEntries := len(held.Findings) > 0 || slices.ContainsFunc(held.Steps, appliesEntry)
	switch {
	case r.firstPlan.Counts().Hosts > 0: // some host has work for applications
		return true
	case r.firstPlan.Empty(): // work on the cluster may have moved the Pods of applications
		return clusterDone && x.ran && hasEntries
	}
	// The first plan has no work for applications, but some of their steps are blocked or could not be observed.
	return clusterDone || hasEntries
}

// runRounds runs the application steps that held returns, round by round, and returns a line for each failure. It
// starts from the plan that the user saw, unless outdated is true, and observes the applications again after each round
// that made progress. A step runs at most once, unless its host is lost: it then moves to another host, up to
// maxHostChanges times in all. clusterErr is the result of the cluster's rounds so far.
func (r *applicationRun) runRounds(ctx context.Context, held func() heldBack, outdated bool, clusterErr error,
) ([]string, error) {
	x := r.x
	p := r.firstPlan
	r.observed = true // the cluster must be planned again before its next round

	if clusterErr != nil && x.stale { // after a failure, only a new plan shows which of the cluster's steps are done
		if err := x.replan(ctx); err != nil {
			return nil, err
		}
	}

	for hostChanges := 0; ; {
		mayMove := hostChanges < maxHostChanges
		hostLost := false
		if outdated {
			p, hostLost = x.observeApplications(ctx, held(), r.ended)
			x.restrict(p) // blocks the destructive changes that the user has not seen
			x.reportWarnings(p)
		}
		if ctx.Err() != nil {
			return describeFailures(p, r.ended), ErrInterrupted
		}

		mustMove := hostLost && mayMove
		if !mustMove {
			round, err := r.runNextRound(ctx, p, mayMove)
			if err != nil || round == noRoundLeft {
				return describeFailures(p, r.ended), err
			}
			mustMove = round == roundLostHost
			outdated = round == roundProgressed
		}

		if mustMove { // a new plan moves the applications away from the lost host
			hostChanges++
			outdated = true
			if err := x.replan(ctx); err != nil {
				return nil, err
			}
		}
	}
}

// roundOutcome is the outcome of one round of applications.
type roundOutcome int

const (
	noRoundLeft     roundOutcome = iota // no step could run
	roundLostHost                       // steps were left out, so that they can move away from a lost host
	roundProgressed                     // a step made a change or saw a probe recover, which outdates the plan
	roundIdle                           // no step made progress, so the plan is still current
)

// runNextRound runs the steps of p that can run now, and records those that have ended or are blocked. If mayMove is
// true, a step whose host is lost does not count as ended, so that it can run on another host.
func (r *applicationRun) runNextRound(ctx context.Context, p *plan.Plan, mayMove bool) (roundOutcome, error) {
	r.blocked = p.Blocked()
	maps.Copy(r.ended, blockedSteps(p, r.x.latest.plan))
	next, err := r.nextRound(p)
	if next == nil {
		return noRoundLeft, err
	}

	result, err := r.x.runRound(ctx, next)
	lost := r.recordEnded(next, result, mayMove)
	switch {
	case lost:
		return roundLostHost, err
	case result.Done > 0:
		return roundProgressed, err
	}
	return roundIdle, err
}

// recordEnded records in r.ended and r.started the outcome of each step of a plan that ran. If mayMove is true, it
// leaves out the steps whose host was lost, so that they can run on another host, and reports whether there were any.
func (r *applicationRun) recordEnded(p *plan.Plan, result run.Result, mayMove bool) (hostLost bool) {
	// Assume that every step succeeded. The next two loops correct that for the skipped and the failed steps.
	ended := r.ended
	for _, s := range p.Steps {
		ended[s.StepID] = nil
		if !isStuck(&s) {
			r.started[s.StepID] = len(s.Changes) > 0 // the value records whether the step had changes
		}
	}

	for _, f := range result.Skipped {
		ended[f.Step] = fmt.Errorf("not started because %w", f.Err)
		delete(r.started, f.Step)
	}

	for _, f := range result.Failed {
		ended[f.Step] = f.Err
		if agent.IsLost(f.Err) && mayMove {
			hostLost = true
			delete(ended, f.Step)
		}
	}

	for _, s := range p.Steps {
		// A changed application may have repaired the cluster even if its own workloads are not ready yet.
		ranWithChanges := r.started[s.StepID]
		r.corrected = r.corrected || ranWithChanges

		// A step without changes only waits for its workloads, so its failure means that they are not ready.
		unchanged := len(s.Changes) == 0 && !isStuck(&s)
		if err := ended[s.StepID]; err != nil && unchanged {
			ended[s.StepID] = unreadyError{err}
		}
	}
	return hostLost
}

// describeFailures returns a line for each step of p that failed, and for each blocking finding of an application that
// has no failed step. ended holds the error of each step that has ended, or nil if the step succeeded.
func describeFailures(p *plan.Plan, ended map[plan.StepID]error) (lines []string) {
	described := map[string]bool{}
	for _, s := range p.Graph {
		err := ended[s.StepID]
		if err == nil {
			continue
		}
		line := s.Name + ": " + strings.TrimPrefix(err.Error(), s.Name+": ") // name the step only once
		// A step that serves several applications may run on every node, so name its host.
		if !appliesEntry(s) {
			line = s.Host + ": " + line
		}
		described[s.Application] = true
		lines = append(lines, line)
	}

	for _, f := range p.Problems {
		if f.Blocks() && !described[f.Application] {
			lines = append(lines, f.Application+": "+f.String())
		}
	}
	return lines
}

// ApplicationsError reports that manifests or charts were not applied, or did not become ready.
type ApplicationsError struct {
	// Failures names each entry that failed, with the reason.
	Failures []string
	// ClusterDone is true if the cluster itself is up to date.
	ClusterDone bool
	// onlyUnready is true if the entries that failed had no changes, and the cluster does not depend on them.
	onlyUnready bool
}

func isOnlyUnready(err error) bool {
	e, failed := errors.AsType[*ApplicationsError](err)
	return failed && e.onlyUnready
}

// LeftHealthy reports whether a run that returned err brought the whole cluster up to date. Manifests and charts that
// it did not change may be unready.
func LeftHealthy(err error) bool {
	if e, failed := errors.AsType[*ApplicationsError](err); failed {
		return e.ClusterDone && e.onlyUnready
	}
	return err == nil
}

func (e *ApplicationsError) Error() string {
	head := "these manifests and charts failed too:"
	if e.ClusterDone {
		head = "the cluster is up to date, but these manifests and charts failed:"
	}
	for _, failure := range words.Truncate(e.Failures, 20) {
		head += "\n  " + strings.ReplaceAll(failure, "\n", "\n    ")
	}
	return head
}
