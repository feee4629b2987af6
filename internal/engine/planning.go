package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

// plannedRound is a round with the snapshot that it was computed from, and its plan.
type plannedRound struct {
	Snapshot
	Round
	// held holds the application steps and findings, which Round and plan omit.
	held heldBack
	plan *plan.Plan
	// canRollBack is true if an earlier healthy state is on record and can be applied.
	canRollBack bool
}

// Plan returns the plan of an operation's first round. It changes nothing.
func (l Loop) Plan(ctx context.Context, op Operation) (*plan.Plan, error) {
	var at progress
	if err := l.next(ctx, op, &at); err != nil {
		return nil, err
	}
	l.previewApplications(ctx, &at)
	if err := l.plan(ctx, &at); err != nil {
		return nil, err
	}
	return at.shown(), nil
}

// next takes a snapshot, and asks the operation for its next round.
func (l Loop) next(ctx context.Context, op Operation, at *progress) (err error) {
	needs := op.Needs()
	needs.confirmed = at.confirmed
	at.latest = plannedRound{}
	next := &at.latest
	if next.Snapshot, err = l.Target.Snapshot(ctx, needs); err != nil {
		return err
	}
	next.Failed = slices.Clip(at.failed)
	r, err := op.Next(next.Snapshot)
	next.Round, next.held = holdBack(r)
	// Apply reports foreign hosts in its plan, and a restore checks the hosts against the cluster ID of its backup.
	if err == nil && r.Complete == nil && needs.ClusterID == "" {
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

// plan compares the steps of the latest round with the hosts.
func (l Loop) plan(ctx context.Context, at *progress) (err error) {
	next := &at.latest
	in := plan.Input{Steps: next.Steps, Groups: next.Groups, Problems: next.Findings}
	if l.Force {
		in.Problems = override(in.Problems, at.agreed)
	}
	if next.Complete != nil {
		return l.planComplete(ctx, in, next)
	}
	if next.plan, err = l.planPartial(ctx, in); err != nil && ctx.Err() == nil {
		if !at.confirmed && l.Confirm != nil {
			return err // nothing has started that the round's advice could be about
		}
		return roundError{err}
	}
	return err
}

// override unblocks the findings that the user overrode with --force; agreed is nil before the confirmation. A finding
// that first appears after the confirmation still blocks, because the user did not agree to its destructive effect.
func override(findings []plan.Finding, agreed map[string]bool) []plan.Finding {
	findings = slices.Clone(findings)
	for i, f := range findings {
		if agreed == nil || agreed[f.Loss] {
			findings[i] = f.Override()
		}
	}
	return findings
}

// planComplete plans a complete round. Hosts that cannot be observed are reported in the plan.
func (l Loop) planComplete(ctx context.Context, in plan.Input, next *plannedRound) (err error) {
	c := next.Complete
	in.Hosts, in.Missing = c.Hosts, map[string]string{}
	maps.Copy(in.Missing, next.Missing)
	reachable := slices.DeleteFunc(slices.Clone(in.Hosts), func(name string) bool { return in.Missing[name] != "" })
	var failed map[string]error
	if in.Found, failed, err = l.compare(ctx, in.Steps, reachable, next.held.withoutWanted); err != nil {
		return err
	}
	for host, err := range failed {
		in.Missing[host] = err.Error()
	}
	if next.plan, err = plan.Make(in); err != nil {
		return err
	}
	next.canRollBack = deferLast(next.plan, c.Last) && c.Reversible
	if c.Only != "" {
		next.plan.Steps = slices.DeleteFunc(next.plan.Steps, func(s plan.StepChange) bool { return s.Name != c.Only })
	}
	return nil
}

// planPartial plans a partial round. It fails if the state of any resource cannot be observed.
func (l Loop) planPartial(ctx context.Context, in plan.Input) (*plan.Plan, error) {
	var observed, unobserved []string
	seen := map[string]bool{}
	for _, s := range in.Steps {
		if seen[s.Host] {
			continue
		}
		seen[s.Host], in.Hosts = true, append(in.Hosts, s.Host)
		if s.Action == (plan.Reset{WithData: true}) { // a host whose records are unreadable can still be reset
			unobserved = append(unobserved, s.Host)
		} else {
			observed = append(observed, s.Host)
		}
	}
	found, failed, err := l.compare(ctx, in.Steps, observed, nil)
	if err != nil {
		return nil, err
	}
	for _, host := range observed {
		if err := failed[host]; err != nil {
			return nil, onHost(host, err)
		}
	}
	for _, host := range unobserved {
		found[host] = plan.Difference{}
	}
	in.Found = found
	p, err := plan.Make(in)
	if err != nil {
		return nil, err
	}
	for _, c := range p.Steps {
		for _, r := range c.Unknown {
			return nil, fmt.Errorf("%s: %s: %w: %s", c.Host, r.Resource, run.ErrUnknown, r.Text)
		}
	}
	return p, nil
}

// compare observes hosts and returns how each differs from its steps, or why it could not be observed. The orphans
// function selects the resources to remove among those that no step mentions. If it is nil, none is removed.
func (l Loop) compare(ctx context.Context, steps []plan.Step, hosts []string,
	orphans func(host string, unmentioned []resource.ID) []resource.ID,
) (found map[string]plan.Difference, failed map[string]error, err error) {
	found, failed = map[string]plan.Difference{}, map[string]error{}
	byHost := plan.IndexByHost(steps)
	var comparison plan.Comparison
	var mu sync.Mutex
	err = l.Target.Observe(ctx, steps, hosts, func(host string, o resource.Observation, err error) {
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
			found[host] = d
		}
	})
	return found, failed, err
}

// deferLast removes the steps with the given name from a plan while the plan has any other work, so that they run
// last. Unreachable hosts do not delay them, because among thousands of hosts one is always down. It reports whether
// these steps replace the content of an existing file.
func deferLast(p *plan.Plan, name string) (replaces bool) {
	left := p.Blocked()
	for i := range p.Steps {
		s := &p.Steps[i]
		if s.Name != name {
			left = left || s.Work() || len(s.Unknown)+len(s.Blocked) > 0
			continue
		}
		replaces = replaces || slices.ContainsFunc(s.Changes, func(c plan.ResourceChange) bool {
			return c.Action == plan.Update && slices.ContainsFunc(c.Changes, func(c resource.Change) bool {
				return c.What == "content"
			})
		})
	}
	if left {
		p.Steps = withoutStep(p.Steps, name)
	}
	return replaces
}

// onlyLastLeft reports whether the steps with the given name are the only ones that have work.
func onlyLastLeft(p *plan.Plan, name string) bool {
	work := func(s plan.StepChange) bool { return s.Work() }
	return slices.ContainsFunc(p.Steps, work) && !slices.ContainsFunc(withoutStep(slices.Clone(p.Steps), name), work)
}

func withoutStep(steps []plan.StepChange, name string) []plan.StepChange {
	return slices.DeleteFunc(steps, func(s plan.StepChange) bool { return s.Name == name })
}

// countWork returns the number of steps that have work.
func countWork(p *plan.Plan) (n int) {
	for i := range p.Steps {
		if p.Steps[i].Work() {
			n++
		}
	}
	return n
}
