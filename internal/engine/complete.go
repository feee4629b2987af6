package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

// maxRounds limits how often one operation is planned and run. Operations that need many rounds make progress in each.
const maxRounds = 70

// runComplete brings the cluster and the applications up to date, and then records success. An unchanged application
// that is not ready fails the run, but does not prevent that record.
func (x *execution) runComplete(ctx context.Context) error {
	var err, applicationsErr error
	if x.applications == nil {
		err = x.converge(ctx, nil)
	} else {
		err, applicationsErr = x.convergeWithApplications(ctx)
	}
	if p := x.latest.plan; err == nil && p != nil && p.MissesHosts() { // a host was lost meanwhile
		err = &IncompleteError{Plan: p}
	}

	applied := applicationsErr == nil || isOnlyUnready(applicationsErr)
	if applied && x.successPlan != nil { // converge has set aside the steps that record success
		if err := x.recordSuccess(ctx, x.successPlan); err != nil {
			return err
		}
	}
	if applicationsErr != nil {
		return errors.Join(err, applicationsErr)
	}
	return err
}

// converge runs and plans the cluster's rounds until no work is left. The function failed, if not nil, returns the
// steps of the latest plan that count as failed.
func (x *execution) converge(ctx context.Context, failed func() map[plan.StepID]error) error {
	return x.repeat(ctx, func(p *plan.Plan, c *Complete) (done bool, err error) {
		if failed != nil {
			p.Failed = failed()
		}
		if p.Empty() || onlySuccessLeft(p) { // the hosts are up to date: test them, and close the rollout
			if err := x.verify(ctx); err != nil {
				return true, err
			}
			if err := x.endOpenTurns(ctx); err != nil {
				return true, err
			}
			// Keep the steps that record success for runComplete, which runs them after the applications.
			x.successPlan = new(*p)
			p.Steps = withoutSuccess(slices.Clone(p.Steps))
		} else if onlyMissingHostsLeft(p) {
			if err := x.verifyCluster(ctx); err != nil {
				return true, err
			}
		}

		if countWork(p) == 0 {
			return true, x.nothingLeft()
		}
		return false, x.runWork(ctx, p, c.Advanced)
	})
}

// convergeBefore runs the cluster's rounds without the selected steps and their dependents. A round that makes no
// progress ends it without an error, because the postponed work may remove the obstacle. Urgent work is left to
// converge, which never postpones any of it.
func (x *execution) convergeBefore(ctx context.Context, selected func(plan.Step) bool) error {
	// inTurn reports whether a host has begun its turn in the rollout, and has not finished it.
	inTurn := func(host string) (open bool) {
		if x.loop.Turns != nil {
			_, open = x.loop.Turns.OpenTurns()[host]
		}
		return open
	}

	stalled := false
	return x.repeat(ctx, func(p *plan.Plan, c *Complete) (done bool, err error) {
		p = p.Postpone(func(s plan.Step) bool { return s.Phase == plan.SuccessPhase || selected(s) }, inTurn)
		urgent := c.Advanced != nil
		if stalled || countWork(p) == 0 || urgent {
			return true, nil
		}
		err = x.runWork(ctx, p, nil)
		if _, incomplete := errors.AsType[*IncompleteError](err); incomplete && !hasPermanentFailure(x.result) {
			stalled = true // stop in the next call, so that repeat leaves a current plan behind
			err = nil
		}
		return false, err
	})
}

// repeat calls round with the latest plan, and plans again, until round is done or fails. It rejects a plan that is
// more destructive than the confirmed one, and records in x.changed the hosts that have work.
func (x *execution) repeat(ctx context.Context, round func(*plan.Plan, *Complete) (done bool, err error)) error {
	x.successPlan = nil
	x.reverts = revertWatch{}
	x.result = run.Result{Broken: x.result.Broken} // hosts that did not recover still count against the rollout
	for range maxRounds {
		x.onlyUnhealthy = false
		if err := x.admit(); err != nil {
			return err
		}

		p := x.latest.plan
		for i := range p.Steps {
			if p.Steps[i].HasWork() {
				x.changed[p.Steps[i].Host] = true
			}
		}

		if done, err := round(p, x.latest.Complete); done || err != nil {
			return err
		}
		if err := x.replan(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf(
		"internal error, please report it: changes remain after %d rounds; \"kubewright plan\" shows them", maxRounds)
}

// verify tests the hosts, and then the cluster.
func (x *execution) verify(ctx context.Context) error {
	if err := x.verifyHosts(ctx); err != nil {
		return err
	}
	return x.verifyCluster(ctx)
}

// verifyHosts calls Hooks.Verify, if it is set.
func (x *execution) verifyHosts(ctx context.Context) (err error) {
	if x.loop.Verify != nil {
		err = x.loop.Verify(ctx, x.changed)
	}
	x.onlyUnhealthy = err != nil
	return err
}

// runWork runs a plan, and returns an error if another round would not get further; see Complete.Advanced.
func (x *execution) runWork(ctx context.Context, p *plan.Plan, advanced func(Snapshot) bool) error {
	changes := changesOf(p)
	hasNew, err := x.reverts.begin(changes)
	if err != nil {
		return err
	}

	x.event(event.Event{Kind: event.RoundStarted, Total: countWork(p)})
	if err := x.runSteps(ctx, p); err != nil {
		return err
	}
	if !hasNew {
		x.reverts.repeat(changes, x.result.Completed)
	}
	if x.result.Done == 0 || (hasPermanentFailure(x.result) && (advanced == nil || !x.holdsNow(ctx, advanced))) {
		x.onlyUnhealthy = onlyChecksFailed(p, x.result)
		return &IncompleteError{Plan: p, Result: x.result}
	}
	return nil
}

// onlyChecksFailed reports whether a round had failures, and none was in a change or in a host's own services.
func onlyChecksFailed(p *plan.Plan, r run.Result) bool {
	failed := map[plan.StepID]bool{}
	for _, f := range r.Failed {
		failed[f.Step] = true
	}
	return len(failed)+len(p.Failed) > 0 && !slices.ContainsFunc(p.Steps, func(s plan.StepChange) bool {
		return failed[s.StepID] && (len(s.Changes) > 0 || s.Group != "")
	})
}

// holdsNow reports whether a fresh snapshot, without details, meets a condition.
func (x *execution) holdsNow(ctx context.Context, condition func(Snapshot) bool) bool {
	if x.loop.Target.Refresh(ctx) != nil {
		return false
	}
	needs := x.op.Needs()
	needs.Details = nil
	now, err := x.loop.Target.Snapshot(ctx, needs)
	return err == nil && condition(now)
}

// recordSuccess runs the steps of plan.SuccessPhase. They change nothing else, so no further plan follows.
func (x *execution) recordSuccess(ctx context.Context, p *plan.Plan) (err error) {
	p.Missing = x.latest.plan.Missing // includes the hosts that were lost during the applications
	p.Steps = slices.DeleteFunc(p.Steps, func(s plan.StepChange) bool { return p.Missing[s.Host] != "" })
	if countWork(p) > 0 {
		err = x.runWork(ctx, p, nil)
	}
	x.recordedSuccess = err == nil
	return err
}

// nothingLeft returns the result of an operation whose latest plan has no work.
func (x *execution) nothingLeft() error {
	p := x.latest.plan
	for _, note := range x.latest.Complete.Reminders {
		x.event(event.Event{Kind: event.Note, Message: note})
	}
	if p.Limited && x.ran {
		x.event(event.Event{Kind: event.Note, Message: p.LeftSummary()})
	}
	if p.Empty() {
		return nil
	}
	return &IncompleteError{Plan: p, Result: x.result}
}

// hasPermanentFailure reports whether a step failed in a way that planning and running again would only repeat. Some
// failures are temporary: another host can take over the cluster-wide steps of a lost host, and repairs just made may
// allow a disruption that was refused as unsafe.
func hasPermanentFailure(r run.Result) bool {
	return slices.ContainsFunc(r.Failed, func(f run.Failure) bool {
		_, forNow := errors.AsType[run.BlockedForNowError](f.Err)
		return !agent.IsLost(f.Err) && !forNow && !errors.Is(f.Err, run.ErrHostLost) &&
			!errors.Is(f.Err, run.ErrUnknown) && !errors.Is(f.Err, run.ErrUnsafe)
	})
}

// planComplete compares the hosts with the steps of a complete round, and stores the plan in next. Hosts that cannot be
// observed are reported in the plan.
func (x *execution) planComplete(ctx context.Context, in plan.Input, next *plannedRound) (err error) {
	complete := next.Complete
	in.Hosts = complete.Hosts
	in.Untested = complete.Untested
	in.NotReady = complete.NotReady
	in.Missing = x.describeMissing(ctx, next.Missing)
	reachable := slices.DeleteFunc(slices.Clone(in.Hosts), next.Missing.Has)
	// A skipped worker is not observed, but does not count as missing either.
	maps.DeleteFunc(in.Missing, func(name, _ string) bool { return in.Skipped.Has(name) })

	// The resources of applications have no step in this round, but withoutWanted keeps them from counting as orphans.
	var failed map[string]error
	if in.Found, failed, err = x.compare(ctx, in.Steps, reachable, next.held.withoutWanted); err != nil {
		return err
	}

	for host, err := range failed {
		in.Missing[host] = err.Error()
	}
	if next.plan, err = plan.Make(in); err != nil {
		return err
	}

	next.plan.Bundle = complete.Bundle

	// The steps that record success store the cluster file as the last healthy one. If they would replace the stored
	// file, the cluster has not been healthy with the current file yet.
	next.replacesHealthy = deferSuccess(next.plan)
	if complete.Limit != nil {
		next.plan.Restrict(*complete.Limit)
	}
	if x.loop.Prover != nil {
		x.loop.Prover.Planned(next.plan)
	}
	if complete.OnlyKeys {
		next.plan.Steps = slices.DeleteFunc(next.plan.Steps,
			func(s plan.StepChange) bool { return s.Phase != plan.KeysPhase })
	}
	return nil
}

// deferSuccess removes the steps that record success from a plan while the plan has any other work, so that they run
// last. Unreachable hosts do not delay them, because among thousands of hosts one is always down. It reports whether
// these steps replace the content of an existing file.
func deferSuccess(p *plan.Plan) (replacesFile bool) {
	otherWork := p.Blocked()
	for i := range p.Steps {
		s := &p.Steps[i]
		if s.Phase != plan.SuccessPhase {
			otherWork = otherWork || s.HasWork() || len(s.Unknown)+len(s.Blocked) > 0
			continue
		}
		replacesFile = replacesFile || slices.ContainsFunc(s.Changes, updatesContent)
	}

	if otherWork {
		p.Steps = withoutSuccess(p.Steps)
	}
	return replacesFile
}

// updatesContent reports whether a change replaces the content of an existing resource.
func updatesContent(change plan.ResourceChange) bool {
	isContent := func(c resource.Change) bool { return c.What == resource.WhatContent }
	return change.Action == plan.Update && slices.ContainsFunc(change.Changes, isContent)
}

// onlyMissingHostsLeft reports whether the reachable hosts of a plan have no work, and nothing is unknown or blocked.
func onlyMissingHostsLeft(p *plan.Plan) bool {
	counts := p.Counts()
	return counts.Hosts+counts.Unknown+counts.Blocked == 0 && !p.Blocked()
}

// onlySuccessLeft reports whether the steps that record success are the only ones that have work.
func onlySuccessLeft(p *plan.Plan) bool {
	work := func(s plan.StepChange) bool { return s.HasWork() }
	return slices.ContainsFunc(p.Steps, work) && !slices.ContainsFunc(withoutSuccess(slices.Clone(p.Steps)), work)
}

func withoutSuccess(steps []plan.StepChange) []plan.StepChange {
	return slices.DeleteFunc(steps, func(s plan.StepChange) bool { return s.Phase == plan.SuccessPhase })
}
