package proof

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/drain"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
	"github.com/kubewright/kubewright/internal/resource/replicas"
)

const (
	// queueTime limits the tainting of all nodes.
	queueTime = 2 * time.Minute
	// recoveryPause limits the pause between two reads of evicted workloads, which starts at a second.
	recoveryPause = 5 * time.Second
)

// QueueDrains implements run.Drains.
func (p *Prover) QueueDrains(ctx context.Context, nodes []string) {
	if err := p.tester.queryAPI(ctx, "", queueTime, new(bool), func(api kubeapi.API) resource.Report {
		return kubenode.Queue{API: api, Nodes: nodes}
	}); err != nil && ctx.Err() == nil {
		p.events(event.Event{Kind: event.Warning, Message: fmt.Sprintf(
			"cannot update the taint %s, which the next apply removes: %v", kubenode.QueuedTaint, err)})
	}
}

// CheckDrain implements run.Drains.
func (p *Prover) CheckDrain(ctx context.Context, d drain.Drain, draining []string) run.Hold {
	// Existing Services may work only until their Pods move. In an apply, ClusterProver.BeforeStep decides.
	if c := p.record.current().Cluster; d.Reboot && c != nil && c.Failure.Failed() &&
		!p.allow.Has(condition.Regression) {
		return run.Hold{Why: fmt.Sprintf("the cluster failed its test: after %s, %s\n    Correct the cluster file and "+
			`run "kubewright apply". To reboot anyway, add %s`, changeOf(*c), c.Failure.Message,
			condition.Regression.Flag())}
	}
	// The drain of a host that failed may undo the cause, and removals only warn.
	if stored := p.record.current(); d.Returns && stored.Evictions[d.Node].Failure == "" &&
		!stored.Pending[d.Node].Failure.Failed() {
		for _, host := range slices.Sorted(maps.Keys(stored.Evictions)) {
			if host == d.Node || slices.Contains(draining, host) {
				continue
			}
			if err := p.AfterDrain(ctx, host); err != nil {
				return run.Hold{Why: err.Error()}
			}
		}
	}
	return p.checkConcurrent(ctx, d, draining)
}

// checkConcurrent holds a drain back while others evict the rest of one of its workloads.
func (p *Prover) checkConcurrent(ctx context.Context, d drain.Drain, draining []string) run.Hold {
	if len(draining) == 0 {
		return run.Hold{}
	}
	residents, err := p.residents(ctx, d)
	if err != nil {
		return run.Hold{Why: "its workloads are unknown: " + err.Error(), While: draining}
	}
	return sharedWorkload(d.Node, residents, draining, p.record.current().Evictions)
}

// sharedWorkload holds a node's drain back if, together with the running drains, it would cover all of a workload.
func sharedWorkload(node string, residents []replicas.Resident, draining []string,
	evictions map[string]facts.Evictions) run.Hold {
	inService := func(other string) bool { return other != node && !slices.Contains(draining, other) }
	for _, r := range residents {
		if len(r.Nodes) == 0 || slices.ContainsFunc(r.Nodes, inService) {
			continue
		}
		if others := lists.Filter(draining, func(other string) bool {
			return slices.Contains(r.Nodes, other) || slices.ContainsFunc(evictions[other].Workloads,
				func(e facts.Evicted) bool { return e.Workload == r.Workload })
		}); len(others) > 0 {
			return run.Hold{While: others,
				Why: fmt.Sprintf("the other replicas of %s are leaving %s", r.Workload, words.Join(others, 5))}
		}
	}
	return run.Hold{}
}

func (p *Prover) residents(ctx context.Context, d drain.Drain) (residents []replicas.Resident, err error) {
	err = p.tester.queryAPI(ctx, "", podTime, &residents, func(api kubeapi.API) resource.Report {
		d.API = api
		return drain.ResidentsReport{Drain: d}
	})
	return residents, err
}

// BlockingBudget implements run.Drains. It leaves errors to the drain.
func (p *Prover) BlockingBudget(ctx context.Context, d drain.Drain) (why string) {
	_ = p.tester.queryAPI(ctx, "", podTime, &why, func(api kubeapi.API) resource.Report {
		d.API = api
		return drain.BudgetReport{Drain: d}
	})
	return why
}

// BeforeDrain implements run.Drains.
func (p *Prover) BeforeDrain(ctx context.Context, d drain.Drain) drain.Drain {
	if !d.Returns {
		return d
	}
	residents, err := p.residents(ctx, d)
	if err != nil && ctx.Err() == nil {
		p.warn(d.Node, "the Pods that leave %s will not be awaited: %v", d.Node, err)
	}
	stored := p.record.current().Evictions[d.Node]
	stored.Timeout, stored.Tested = d.Limit(), false
	stored.Workloads = lists.Filter(replicas.Merge(stored.Workloads, residents),
		func(e facts.Evicted) bool { return e.Ready > 0 || e.Replicated })
	p.storeEvictions(ctx, d.Node, stored)
	d.Evicted, d.Accepted = stored.Workloads, p.allow.AcceptsRegression(d.Node)
	return d
}

// AfterDrain implements run.Drains.
func (p *Prover) AfterDrain(ctx context.Context, host string) error {
	stored, exists := p.record.current().Evictions[host]
	if !exists {
		return nil
	}
	stored.Tested = stored.Tested && !p.rollback
	missing, drained, err := p.awaitWorkloads(ctx, host, stored)
	if ctx.Err() != nil || drained {
		return ctx.Err()
	}
	accepted := p.allow.AcceptsRegression(host)
	switch {
	case err == nil:
		stored.Workloads, stored.Failure = p.judgeMissing(host, missing, accepted)
	case stored.Failure == "" || accepted:
		p.warn(host, "cannot check whether the Pods that left %s are back: %v", host, err)
		if !accepted {
			return nil // the record stays for Settle or the next run
		}
		stored = facts.Evictions{}
	}
	stored.Tested = true
	if p.storeEvictions(ctx, host, stored); stored.Failure == "" {
		return nil
	}
	return fmt.Errorf("since the drain of %s, %s\n    Repair the workload, then run the command again. To continue "+
		"without it, add %s", host, stored.Failure, condition.RegressionFlag(host))
}

// missingWorkload is an evicted workload that is not back.
type missingWorkload struct {
	before facts.Evicted
	replicas.Recovery
	// stranded is true if its Pods may need a node that the user has cordoned or removed.
	stranded bool
}

func (m missingWorkload) String() string {
	return fmt.Sprintf("%s has %d of %d replicas ready: %s", m.before.Workload, m.Ready, m.before.Ready, m.Why)
}

// judgeMissing returns the workloads that count as a regression, and its description. It warns of the others.
func (p *Prover) judgeMissing(host string, missing []missingWorkload, accepted bool) ([]facts.Evicted, string) {
	var harmed []facts.Evicted
	var failures []string
	for _, m := range missing {
		if m.Harmed() && !m.stranded && !accepted {
			harmed, failures = append(harmed, m.before), append(failures, m.String())
		} else if _, warned := p.abandoned.LoadOrStore(m.before.UID, true); !warned {
			p.warn(host, "continuing although %s", m)
		}
	}
	return harmed, strings.Join(words.Truncate(failures, maxStored), "; ")
}

// awaitWorkloads returns the evicted workloads that did not come back in time. It does not wait if the node is still
// drained, because they may need that node.
func (p *Prover) awaitWorkloads(ctx context.Context, host string, stored facts.Evictions) (missing []missingWorkload,
	drained bool, err error) {
	awaited, announced := stored.Workloads, map[replicas.State]bool{}
	start, answered := time.Now(), time.Now()
	for pause := time.Second; ; pause = min(pause+pause/4, recoveryPause) {
		var found drain.RecoveryFound
		err := p.tester.queryAPI(ctx, "", podTime, &found, func(api kubeapi.API) resource.Report {
			return drain.RecoveryReport{API: api, Node: host, Evicted: awaited}
		})
		lost := err != nil && (p.apiLost.Load() || time.Since(answered) >= timing.Recovery)
		if p.apiLost.Store(lost); found.Drained || lost {
			return nil, found.Drained, err
		}
		if err == nil {
			missing, answered = stillMissing(awaited, found), time.Now()
			awaited = lists.Map(missing, func(m missingWorkload) facts.Evicted { return m.before })
			m, waits := lists.Find(missing,
				func(m missingWorkload) bool { return time.Since(start) < p.patienceFor(host, stored, m) })
			if !waits {
				return missing, false, nil
			}
			if !announced[m.State] && time.Since(start) >= recoveryPause {
				announced[m.State] = true
				p.events(event.Event{Kind: event.Note, Host: host,
					Message: fmt.Sprintf("waiting up to %s for evicted Pods: %s", p.patienceFor(host, stored, m), m)})
			}
		}
		if err := resource.Sleep(ctx, pause); err != nil {
			return nil, false, err
		}
	}
}

func stillMissing(awaited []facts.Evicted, found drain.RecoveryFound) (missing []missingWorkload) {
	for i, r := range found.Workloads[:min(len(found.Workloads), len(awaited))] {
		if r.State != replicas.Back {
			missing = append(missing, missingWorkload{awaited[i], r, found.Closed && r.State == replicas.Unschedulable})
		}
	}
	return missing
}

// patienceFor returns how long a workload in its current state is awaited.
func (p *Prover) patienceFor(host string, stored facts.Evictions, m missingWorkload) time.Duration {
	_, abandoned := p.abandoned.Load(m.before.UID)
	switch {
	case m.stranded, abandoned && !m.Harmed(), m.Harmed() && stored.Tested,
		m.Harmed() && stored.Failure != "" && p.allow.AcceptsRegression(host):
		return 0
	case m.State == replicas.Unreplaced, m.Harmed() && (stored.Failure != "" || p.allow.AcceptsRegression(host)):
		return min(stored.Timeout, timing.Recovery)
	}
	return cmp.Or(stored.Timeout, drain.DefaultTimeout)
}

// storeEvictions stores a host's entry, or removes it if it has no workloads.
func (p *Prover) storeEvictions(ctx context.Context, host string, e facts.Evictions) {
	if _, exists := p.record.current().Evictions[host]; !exists && len(e.Workloads) == 0 {
		return
	}
	if err := p.record.update(ctx, func(proofs *facts.Proofs) {
		if delete(proofs.Evictions, host); len(e.Workloads) > 0 {
			proofs.Evictions[host] = e
		}
	}); err != nil {
		p.warn(host, "a later run will not know which Pods left %s: %v", host, err)
	}
}

// ForgetDrains cleans up after drains that were canceled. Known regressions stay.
func (p *Prover) ForgetDrains(ctx context.Context) {
	p.QueueDrains(ctx, nil)
	for host, e := range p.record.current().Evictions {
		if e.Failure == "" {
			p.storeEvictions(ctx, host, facts.Evictions{})
		}
	}
}

func (p *Prover) warn(host, format string, args ...any) {
	p.events(event.Event{Kind: event.Warning, Host: host, Message: fmt.Sprintf(format, args...)})
}
