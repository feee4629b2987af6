package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// This file keeps the user's manifests and charts from blocking the cluster. Their steps and findings are taken out of
// every round. They appear in the first plan, and run in rounds of their own once the cluster's rounds have ended.

const (
	// applicationObserveTime limits the observation of one application, in which every dry run may wait for a webhook.
	// Resources have shorter limits of their own, with better messages.
	applicationObserveTime = 4 * time.Minute
	// applicationPreviewTime limits the observation of all applications for the first plan, which delays the cluster.
	applicationPreviewTime = 5 * time.Minute
	// applicationObservers is the number of applications that are observed at a time.
	applicationObservers = 8
	// maxHostChanges limits how often applications move to another host because theirs was lost.
	maxHostChanges = 2
)

// heldBack holds the application steps and findings of a round.
type heldBack struct {
	steps    []plan.Step
	findings []plan.Finding
}

// holdBack returns a round without its application steps and findings, and returns those separately.
func holdBack(r Round) (Round, heldBack) {
	var held heldBack
	steps, findings := r.Steps, r.Findings
	r.Steps, r.Findings = make([]plan.Step, 0, len(steps)), nil
	for _, s := range steps {
		if s.Application == "" {
			r.Steps = append(r.Steps, s)
		} else {
			held.steps = append(held.steps, s)
		}
	}
	for _, f := range findings {
		if f.Application == "" {
			r.Findings = append(r.Findings, f)
		} else {
			held.findings = append(held.findings, f)
		}
	}
	return r, held
}

// withoutWanted returns the orphans of a host without the resources of application steps, which the host was not told
// about, and without those that must stay until an application step is done.
func (h heldBack) withoutWanted(host string, orphans []resource.ID) []resource.ID {
	return slices.DeleteFunc(slices.Clone(orphans), func(id resource.ID) bool {
		return h.wants(host, id) || slices.ContainsFunc(h.steps, func(s plan.Step) bool {
			return s.Host == host && slices.Contains(s.Replaces, id)
		})
	})
}

// wants reports whether an application step on a host has a resource.
func (h heldBack) wants(host string, id resource.ID) bool {
	return slices.ContainsFunc(h.steps, func(s plan.Step) bool {
		return s.Host == host &&
			slices.ContainsFunc(s.Resources, func(r resource.Resource) bool { return r.ID() == id })
	})
}

// hasEntries reports whether the cluster file lists manifests or charts. The steps that look for removed entries exist
// even if it does not.
func (h heldBack) hasEntries() bool {
	return len(h.findings) > 0 || slices.ContainsFunc(h.steps, plan.Step.AppliesEntry)
}

// appliesApplications reports whether the round's application steps may be planned and run.
func (r Round) appliesApplications() bool {
	return r.Complete != nil && r.Complete.Only == "" && !r.Complete.SkipApplications
}

// previewApplications plans the application steps for the first plan. It must precede the cluster's plan, because hosts
// may request the secrets of only the steps that were observed last.
func (l Loop) previewApplications(ctx context.Context, at *progress) {
	if !at.latest.appliesApplications() {
		return
	}
	ctx, cancel := context.WithTimeoutCause(ctx, applicationPreviewTime,
		fmt.Errorf("manifests and charts took more than %s to compare; \"kubewright status\" reports webhooks that "+
			"do not respond", applicationPreviewTime))
	defer cancel()
	at.applications, _ = l.planApplications(ctx, at, nil)
}

// shown returns the first plan as the user sees it.
func (at *progress) shown() *plan.Plan {
	p := at.latest.plan
	if at.applications != nil {
		p = p.With(at.applications)
		if !at.applications.Empty() { // the last steps wait for applications as for any other work
			p.Steps = withoutStep(slices.Clone(p.Steps), at.latest.Complete.Last)
		}
	}
	return at.latest.withSafeguards(p)
}

// planApplications observes the application steps that have not ended, and reports whether one of their hosts was
// lost. It makes one request for each step name, so that an error concerns only those steps.
func (l Loop) planApplications(ctx context.Context, at *progress, ended map[plan.StepID]error) (p *plan.Plan,
	lost bool) {
	held, byName := at.latest.held, map[string][]plan.Step{}
	for _, s := range held.steps {
		// The cleanup after a step is found by observing that step, even if it has ended.
		if _, over := ended[s.StepID]; (!over || len(s.Replaces) > 0) && len(s.Resources)+len(s.Ensures) > 0 {
			byName[s.Name] = append(byName[s.Name], s)
		}
	}
	found := map[plan.StepID]plan.Difference{}
	var mu sync.Mutex
	var observers errgroup.Group
	observers.SetLimit(applicationObservers)
	for _, steps := range byName {
		observers.Go(func() error {
			observed, failed := l.observeApplication(ctx, held, steps)
			mu.Lock()
			defer mu.Unlock()
			for _, s := range steps {
				d, ok := observed[s.Host]
				if !ok {
					d, lost = unobserved(s, failed[s.Host]), lost || isLost(failed[s.Host])
				}
				found[s.StepID] = d
			}
			return nil
		})
	}
	_ = observers.Wait() // the plan reports the errors
	if l.Force {
		held.findings = override(held.findings, at.agreed)
	}
	return plan.OfApplications(held.steps, held.findings, found), lost
}

// observeApplication returns, for the host of each step, either how it differs from the step or an error. Only
// the orphans that a step replaces are removed.
func (l Loop) observeApplication(ctx context.Context, all heldBack, steps []plan.Step) (map[string]plan.Difference,
	map[string]error) {
	limited, cancel := context.WithTimeoutCause(ctx, applicationObserveTime,
		fmt.Errorf("no result within %s; \"kubewright status\" reports webhooks that do not respond",
			applicationObserveTime))
	defer cancel()
	byHost := plan.IndexByHost(steps)
	hosts := byHost.Hosts()
	found, failed, err := l.compare(limited, steps, hosts, func(host string, unmentioned []resource.ID) []resource.ID {
		return slices.DeleteFunc(slices.Clone(unmentioned), func(id resource.ID) bool {
			return !slices.Contains(byHost.Of(host)[0].Replaces, id) || all.wants(host, id)
		})
	})
	for _, host := range hosts {
		if limited.Err() != nil {
			failed[host] = context.Cause(limited)
		} else if failed[host] == nil {
			failed[host] = err
		}
	}
	return found, failed
}

// unobserved returns the difference of a step whose observation failed as a whole.
func unobserved(s plan.Step, err error) plan.Difference {
	o := resource.Observation{Resources: map[string]resource.Observed{}, Unhealthy: condition.Set{}}
	for _, r := range s.Resources {
		o.Resources[r.ID().String()] = resource.Observed{State: resource.Unknown, Reason: fmt.Sprint(err)}
	}
	if len(s.Resources) == 0 {
		o.Unhealthy[s.Ensures[0].ID().String()] = condition.New(condition.NotChecked, s.Name, fmt.Sprint(err))
	}
	return new(plan.Comparison).Compare([]plan.Step{s}, o)
}

func isLost(err error) bool {
	_, lost := errors.AsType[*agent.LostError](err)
	return lost
}

// applicationsAreDue reports whether applications need rounds, after those of the cluster ended with clusterErr.
func (at *progress) applicationsAreDue(clusterErr error) bool {
	switch {
	case at.applications == nil, at.agreed == nil: // the operation has no applications, or its plan was declined
		return false
	case at.latest.plan == nil, !at.latest.appliesApplications(), at.latest.plan.BlockedHosts()[""] != "":
		return false
	case countWork(at.applications) > 0:
		return true
	case at.applications.Empty(): // work on the cluster may have moved the Pods of applications
		return clusterErr == nil && at.ran && at.latest.held.hasEntries()
	}
	return clusterErr == nil || at.latest.held.hasEntries()
}

// finishApplications runs the application steps after the cluster's rounds have ended with clusterErr, which may be
// nil. It returns the result of the whole operation.
func (l Loop) finishApplications(ctx context.Context, op Operation, at *progress, clusterErr error) error {
	if ctx.Err() != nil && clusterErr != nil || !at.applicationsAreDue(clusterErr) {
		return clusterErr
	}
	// After a failure, only a new plan shows which of the cluster's steps are done.
	failures, err := l.runApplications(ctx, op, at, clusterErr != nil && at.stale)
	if p := at.latest.plan; clusterErr == nil && p != nil && len(p.Missing) > 0 { // a host was lost meanwhile
		clusterErr = &IncompleteError{Plan: p}
	}
	if len(failures) > 0 {
		err = errors.Join(&ApplicationsError{Failures: failures, ClusterDone: clusterErr == nil}, err)
	}
	if err != nil {
		at.last = nil
	}
	return errors.Join(clusterErr, err)
}

// runApplications runs rounds of application steps, and describes those that failed. A step runs at most once, unless
// its host is lost. If replan is true, the cluster is planned again first.
func (l Loop) runApplications(ctx context.Context, op Operation, at *progress, replan bool) ([]string, error) {
	ended := map[plan.StepID]error{}
	// If nothing has run, the first plan is still current. If it shows no work, the user was not asked, and a new
	// observation must not lead to changes.
	p, observe := at.applications, at.ran
	for hostChanges := 0; ; {
		if replan {
			if err := l.planClusterAgain(ctx, op, at); err != nil {
				return nil, err
			}
		}
		mayMove, lost := hostChanges < maxHostChanges, false
		if observe {
			p, lost = l.planApplications(ctx, at, ended)
			p.Problems = append(p.Problems, at.announced.Exceeded(p)...)
			at.announced.Withhold(p)
			l.reportWarnings(at, p)
		}
		if ctx.Err() != nil {
			return describeFailures(p, ended), ErrInterrupted
		}
		if !lost || !mayMove {
			maps.Copy(ended, p.BlockedApplications(at.latest.plan))
			next, err := p.NextApplications(at.latest.plan, ended)
			if next == nil {
				return describeFailures(p, ended), err
			}
			if lost, err = l.runApplicationRound(ctx, at, next, ended, mayMove); err != nil {
				return describeFailures(p, ended), err
			}
			observe = at.result.Done > 0
		}
		if replan = lost && mayMove; replan {
			hostChanges, observe = hostChanges+1, true
		}
	}
}

// planClusterAgain gathers facts and plans the cluster's steps, which also moves applications away from a lost host.
func (l Loop) planClusterAgain(ctx context.Context, op Operation, at *progress) error {
	if err := l.Target.Refresh(ctx); err != nil {
		return err
	}
	at.stale = false
	if err := l.next(ctx, op, at); err != nil {
		return err
	}
	return l.plan(ctx, at)
}

// runApplicationRound runs a plan, records its steps in ended, and reports whether a host was lost. If mayMove is true,
// the steps of a lost host do not count as ended.
func (l Loop) runApplicationRound(ctx context.Context, at *progress, p *plan.Plan, ended map[plan.StepID]error,
	mayMove bool) (lost bool, err error) {
	l.event(event.Event{Kind: event.RoundStarted, Total: len(p.Steps)})
	err = l.runSteps(ctx, at, p)
	for _, s := range p.Steps {
		ended[s.StepID] = nil
	}
	for _, f := range at.result.Skipped {
		ended[f.Step] = fmt.Errorf("not started because %w", f.Err)
	}
	for _, f := range at.result.Failed {
		if ended[f.Step] = f.Err; isLost(f.Err) && mayMove {
			lost = true
			delete(ended, f.Step)
		}
	}
	return lost, err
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
		if !s.AppliesEntry() { // such a step may run on every node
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

// ApplicationsError reports that manifests or charts were not applied, or did not become ready.
type ApplicationsError struct {
	// Failures names each entry that failed, with the reason.
	Failures []string
	// ClusterDone is true if the cluster itself is up to date.
	ClusterDone bool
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
