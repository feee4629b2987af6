// Package applications applies the user's manifests and charts after the cluster's own steps. Each entry is observed
// separately, so a broken one blocks only the entries that come after it. Components compute the steps.
package applications

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// maxHostChanges limits how often applications move to another host because theirs was lost.
const maxHostChanges = 2

// Apply makes the manifests and charts match the cluster file.
type Apply struct{}

// Run implements engine.Applications.
func (Apply) Run(ctx context.Context, x *engine.Execution, shown *plan.Plan, clusterErr error) error {
	if !due(x, shown, clusterErr == nil) {
		return nil
	}
	// After a failure, only a new plan shows which of the cluster's steps are done.
	failed, err := runRounds(ctx, x, shown, clusterErr != nil && x.Stale())
	if len(failed) == 0 {
		return err
	}
	clusterDone := clusterErr == nil && len(x.ClusterPlan().Missing) == 0
	return errors.Join(&Error{Failures: failed, ClusterDone: clusterDone}, err)
}

// due reports whether the applications need rounds.
func due(x *engine.Execution, shown *plan.Plan, clusterDone bool) bool {
	held := x.HeldBack()
	// The steps that look for removed entries exist even if the cluster file lists no manifests or charts.
	hasEntries := len(held.Findings) > 0 || slices.ContainsFunc(held.Steps, appliesEntry)
	switch {
	case shown.Counts().Hosts > 0:
		return true
	case shown.Empty(): // work on the cluster may have moved the Pods of applications
		return clusterDone && x.Ran() && hasEntries
	}
	return clusterDone || hasEntries
}

// runRounds runs rounds of steps, starting from the first plan p, and describes the steps that failed. A step runs at
// most once, unless its host is lost. If replan is true, the cluster is planned again first.
func runRounds(ctx context.Context, x *engine.Execution, p *plan.Plan, replan bool) ([]string, error) {
	ended := map[plan.StepID]error{}
	// If nothing has run, the first plan is still current. If it shows no work, the user was not asked, and a new
	// observation must not lead to changes.
	outdated := x.Ran()
	for hostChanges := 0; ; {
		if replan { // this also moves applications away from a lost host
			if err := x.Replan(ctx); err != nil {
				return nil, err
			}
		}
		mayMove, lost := hostChanges < maxHostChanges, false
		if outdated {
			p, lost = observe(ctx, x, ended)
			x.Review(p)
		}
		if ctx.Err() != nil {
			return describeFailures(p, ended), engine.ErrInterrupted
		}
		if !lost || !mayMove {
			maps.Copy(ended, blockedSteps(p, x.ClusterPlan()))
			next, err := nextRound(p, x.ClusterPlan(), ended)
			if next == nil {
				return describeFailures(p, ended), err
			}
			result, err := x.RunRound(ctx, next)
			lost, outdated = recordEnded(ended, next, result, mayMove), result.Done > 0
			if err != nil {
				return describeFailures(p, ended), err
			}
		}
		if replan = lost && mayMove; replan {
			hostChanges, outdated = hostChanges+1, true
		}
	}
}

// recordEnded adds the steps of a plan that ran to ended, and reports whether it left out steps so that they can move
// away from a lost host.
func recordEnded(ended map[plan.StepID]error, p *plan.Plan, result run.Result, mayMove bool) (lost bool) {
	for _, s := range p.Steps {
		ended[s.StepID] = nil
	}
	for _, f := range result.Skipped {
		ended[f.Step] = fmt.Errorf("not started because %w", f.Err)
	}
	for _, f := range result.Failed {
		if ended[f.Step] = f.Err; agent.IsLost(f.Err) && mayMove {
			lost = true
			delete(ended, f.Step)
		}
	}
	return lost
}

// describeFailures returns a line for each step of p that failed, and for each blocking finding that has no step.
func describeFailures(p *plan.Plan, ended map[plan.StepID]error) (lines []string) {
	failed := map[string]bool{}
	for _, s := range p.Graph {
		err := ended[s.StepID]
		if err == nil {
			continue
		}
		line := s.Name + ": " + strings.TrimPrefix(err.Error(), s.Name+": ")
		if !appliesEntry(s) { // such a step may run on every node
			line = s.Host + ": " + line
		}
		failed[s.Application], lines = true, append(lines, line)
	}
	for _, f := range p.Problems {
		if f.Blocks && !failed[f.Application] {
			lines = append(lines, f.Application+": "+f.String())
		}
	}
	return lines
}

// Error reports that manifests or charts were not applied, or did not become ready.
type Error struct {
	// Failures names each entry that failed, with the reason.
	Failures []string
	// ClusterDone is true if the cluster itself is up to date.
	ClusterDone bool
}

func (e *Error) Error() string {
	head := "these manifests and charts failed too:"
	if e.ClusterDone {
		head = "the cluster is up to date, but these manifests and charts failed:"
	}
	for _, failure := range words.Truncate(e.Failures, 20) {
		head += "\n  " + strings.ReplaceAll(failure, "\n", "\n    ")
	}
	return head
}
