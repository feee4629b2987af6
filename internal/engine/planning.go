package engine

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// plannedRound is a round with the snapshot that it was computed from, and its plan.
type plannedRound struct {
	Snapshot
	Round
	// held holds the application steps and findings, which Round and plan omit.
	held heldBack
	plan *plan.Plan
	// replacesHealthy is true if the cluster file differs from the last healthy one.
	replacesHealthy bool
}

// begin makes the first plan of an operation.
func (x *execution) begin(ctx context.Context, op Operation) error {
	x.operationState = operationState{op: op, changed: map[string]bool{}}
	if err := x.observe(ctx); err != nil {
		return err
	}
	if err := x.skipSick(ctx); err != nil {
		return err
	}
	if err := x.computeRound(); err != nil {
		return err
	}

	// The cluster is planned last, because comparing the applications can take minutes.
	if x.latest.hasApplications() {
		x.applications = x.planApplications(ctx)
	}
	return x.plan(ctx)
}

// replan gathers facts, asks the operation for its next round, and plans that round.
func (x *execution) replan(ctx context.Context) error {
	x.stale = true
	if err := x.observe(ctx); err != nil {
		return err
	}
	if err := x.computeRound(); err != nil {
		return err
	}
	return x.plan(ctx)
}

// refresh gathers facts if they are stale.
func (x *execution) refresh(ctx context.Context) (err error) {
	if x.stale {
		err = x.loop.Target.Refresh(ctx)
		x.stale = err != nil
	}
	return err
}

// observe takes a snapshot.
func (x *execution) observe(ctx context.Context) (err error) {
	if err := x.refresh(ctx); err != nil {
		return err
	}
	needs := x.op.Needs()
	needs.confirmed = x.confirmed
	x.latest = plannedRound{}
	x.latest.Snapshot, err = x.loop.Target.Snapshot(ctx, needs)
	x.latest.Failed = slices.Clip(x.failed)
	return err
}

// computeRound asks the operation for the round that follows from the latest snapshot, and stores it in x.latest.
func (x *execution) computeRound() error {
	next := &x.latest
	r, err := x.op.Next(next.Snapshot)
	next.Round, next.held = holdBack(r)
	// Apply reports foreign hosts in its plan, and a restore checks the hosts against the cluster ID of its backup.
	if err == nil && r.Complete == nil && x.op.Needs().ClusterID == "" {
		return checkOwnHosts(next.Snapshot, r.Steps)
	}
	return err
}

// checkOwnHosts returns an error if a step would run on a host that belongs to a cluster of another name.
func checkOwnHosts(v Snapshot, steps []plan.Step) error {
	if len(v.Hosts) == 0 {
		return nil
	}
	hosts := map[string]bool{}
	for _, s := range steps {
		hosts[s.Host] = true
	}
	return inventory.FindForeign(v.Cluster, v.Hosts, slices.Sorted(maps.Keys(hosts))).Err()
}

// plan compares the steps of the latest round with the hosts, and stores the result in x.latest.plan. A partial round
// that cannot be planned counts as a failed round, unless the user has yet to confirm the run.
func (x *execution) plan(ctx context.Context) (err error) {
	next := &x.latest
	in := plan.Input{Steps: next.Steps, Groups: next.Groups, Pacing: next.Pacing, Problems: next.Findings,
		Skipped: next.Skipped}
	in.Problems = override(in.Problems, x.loop.Allow, x.agreed)
	if next.Complete != nil {
		return x.planComplete(ctx, in, next)
	}

	next.plan, err = x.planPartial(ctx, in)
	if err != nil && ctx.Err() == nil {
		if !x.confirmed && x.loop.Confirm != nil {
			// A roundError would get the advice of Partial.Explain, which assumes that steps have run.
			return err
		}
		return roundError{err}
	}
	return err
}

// override unblocks the findings that the user overrode with --allow; agreed is nil before the confirmation. A finding
// that first appears after the confirmation still blocks, because the user did not agree to its destructive effect.
func override(findings []plan.Finding, allow condition.Allowed, agreed map[string]bool) []plan.Finding {
	findings = slices.Clone(findings)
	for i, f := range findings {
		if allow.Overrides(f.Condition()) && (agreed == nil || agreed[f.Loss]) {
			findings[i] = f.Override()
		}
	}
	return findings
}

// compare observes hosts and returns how each differs from its steps, or why it could not be observed. The orphans
// function selects the resources to remove among those that no step mentions. If it is nil, none is removed.
func (x *execution) compare(ctx context.Context, steps []plan.Step, hosts []string,
	orphans func(host string, unmentioned []resource.ID) []resource.ID,
) (differences map[string]plan.Difference, failed map[string]error, err error) {
	differences = map[string]plan.Difference{}
	failed = map[string]error{}
	byHost := plan.IndexByHost(steps)
	var comparison plan.Comparison
	var mu sync.Mutex
	err = x.loop.Target.Observe(ctx, steps, hosts, func(host string, o resource.Observation, err error) {
		if orphans == nil {
			o.Removals = nil
		} else {
			o.Removals = orphans(host, o.Removals)
		}

		d := comparison.Compare(byHost.Of(host), o)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			failed[host] = err
		} else {
			differences[host] = d
		}
	})
	return differences, failed, err
}

// shown returns the first plan as the user sees it: with the applications' steps, and with warnings about safeguards,
// pacing, logins, repairs and --limit.
func (x *execution) shown() *plan.Plan {
	p := x.latest.plan
	if x.applications != nil {
		p = p.With(x.applications)
		// The steps that record success are hidden while any other work remains, including work on applications.
		if !x.applications.Empty() {
			p.Steps = withoutSuccess(slices.Clone(p.Steps))
		}
	}
	p = x.latest.withSafeguards(p, x.loop.Allow)
	p.Problems = slices.Concat(p.PacingWarnings(), p.Problems)
	confirmsEachLogin := x.loop.NeedsTouch != nil && x.loop.NeedsTouch()
	if confirmsEachLogin {
		isMember := func(host string) bool { return x.latest.Snapshot.Hosts[host].Identity.Cluster != "" }
		p.Problems = slices.Concat(p.LoginWarnings(isMember), p.Problems)
	}

	if len(x.repairing) > 0 {
		p.Problems = append(p.Problems, plan.Finding{Severity: plan.Risky,
			Message: "repaired first, and skipped if still NotReady: " + hostrange.Format(x.repairing)})
	}
	if p.Limited {
		p.Problems = slices.Insert(p.Problems, 0, plan.Finding{Severity: plan.Risky, Message: p.LeftSummary()})
	}
	return p
}

// countWork returns the number of steps that have work.
func countWork(p *plan.Plan) (n int) {
	for i := range p.Steps {
		if p.Steps[i].HasWork() {
			n++
		}
	}
	return n
}
