package proof

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/addon/nodelocaldns"
	"github.com/kubewright/kubewright/internal/component/approver"
	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/component/policy"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

const (
	// baselineTime limits the test before a change, which may be an urgent repair.
	baselineTime = 45 * time.Second
	// resyncTime replaces timing.Recovery after an API server has restarted. The controllers then elect a leader, and
	// kube-proxy and CoreDNS back off for up to two minutes.
	resyncTime = 3 * time.Minute
)

// clusterProof is the state of the check of the cluster as a whole. No two goroutines use it at once: the loop begins
// a round before its steps run, and the scheduler has at most one check of each kind.
type clusterProof struct {
	// tester and lastHealthy belong to the latest round.
	tester      *Tester
	lastHealthy bool
	// changedHosts holds the hosts on which this command has had changes.
	changedHosts map[string]bool
	// changed is true if this command has changed the cluster since its last check.
	changed bool
	// inherited is true if a check was already pending when this command began.
	inherited bool
	// allowsDrains is true once the check has passed before a drain, until the cluster changes again.
	allowsDrains atomic.Bool
	// changesCorefile is true if the latest round has a step that must be tried first.
	changesCorefile bool
}

// guards returns the checks that must precede steps. The drains of a rollback never wait, because they may be needed
// to repair the cluster.
func (c *clusterProof) guards(stored *facts.PendingProof) (checks []run.Proof) {
	if stored != nil && !c.allowsDrains.Load() && !c.mayUndo() {
		checks = append(checks, run.Proof{Kind: run.ClusterProof, Steps: []plan.Key{plan.DrainKey},
			Failure: stored.Failure})
	}
	if c.changesCorefile {
		checks = append(checks, run.Proof{Kind: run.TrialProof, Steps: []plan.Key{dns.Step}})
	}
	return checks
}

// affectsCluster reports whether a step changes the control plane, the network or an add-on of a running cluster.
func (p *Prover) affectsCluster(s plan.StepChange) bool {
	switch s.Name {
	case controlplane.Step, etcd.Step, network.HostStep, nodelocaldns.Step:
		return p.Covers(s.Host)
	case approver.Step, clusterobjects.Join, clusterobjects.Records: // these change with every new host
		return false
	}
	return len(p.hosts) > 0 && s.Leaves == "" && (s.Application != "" || s.Scope() == plan.ClusterScope)
}

// mayUndo reports whether this command may be undoing an earlier one. The last healthy file alone does not show that,
// because an upgrade with --kubernetes leaves the file unchanged.
func (c *clusterProof) mayUndo() bool { return c.inherited && c.lastHealthy }

func (p *Prover) observeRound(r engine.ClusterRound) {
	p.cluster.tester = NewTester(p.tester.fleet, r.Cluster, r.Hosts)
	p.cluster.lastHealthy = r.LastHealthy
}

// BeginCluster implements engine.ClusterProver. If the changes could break the cluster, it stores which checks pass
// before them. A check that is already pending keeps its baseline: a new baseline would excuse what the earlier change
// broke.
func (p *Prover) BeginCluster(ctx context.Context, r engine.ClusterRound, changes []plan.StepChange) {
	c := &p.cluster
	p.observeRound(r)
	if c.changedHosts == nil {
		c.changedHosts = map[string]bool{}
	}
	for i := range changes {
		c.changedHosts[changes[i].TargetHost()] = true
	}

	changes = lists.Filter(changes, p.affectsCluster)
	c.changesCorefile = slices.ContainsFunc(changes, changesCorefile)
	if len(changes) == 0 {
		return
	}

	// A new baseline needs a working API, and must precede this command's first change.
	var pending facts.PendingProof
	if stored := p.record.current().Cluster; stored != nil {
		pending = *stored
	} else if !c.changed && len(engine.ReadyControlPlanes(r.Cluster, r.Hosts)) > 0 {
		pending = p.clusterBaseline(ctx)
	}
	c.changed = true
	c.allowsDrains.Store(false) // the cluster must pass its check again before the next drain

	if len(pending.Passed) > 0 && ctx.Err() == nil {
		names := lists.Map(changes, func(s plan.StepChange) string { return s.Name })
		pending.Steps = union(pending.Steps, names, maxSettings)
		p.storeCluster(ctx, &pending)
	}
}

// newCoverage returns the nodes that try a new Service: the changed ones, the given ones and a sample. The sample is
// the same before and after a change.
func (c *clusterProof) newCoverage(more map[string]bool) *coverage {
	return c.tester.newCoverage(func(node string) bool { return c.changedHosts[node] || more[node] }, 0 /* offset */)
}

// clusterBaseline returns the checks that pass before a change and the nodes that reach a new Service, and warns of
// what fails. After a failure it tries a second node, because the fault may be local to the first.
func (p *Prover) clusterBaseline(ctx context.Context) facts.PendingProof {
	c := &p.cluster
	resumed := c.tester.fleet.WatchPauses()
	limited, cancel := context.WithTimeout(ctx, baselineTime)
	defer cancel()

	covered := c.newCoverage(nil)
	var passed []facts.ProofCheck
	var best Verdict // of the node on which the most checks passed
	v := c.tester.onAnySite(limited, 0 /* attempt */, func(s site) Verdict {
		result := c.tester.testService(limited, s, checks(), covered)
		verdict := result.Verdict()
		isFirstTry := !best.Failed() || best.Inconclusive // no earlier node has failed conclusively
		if n := len(result.Passed()); n > len(passed) || (isFirstTry && n == len(passed)) {
			passed = result.Passed()
			best = verdict
		}

		if isFirstTry && verdict.isConclusiveFailure() {
			// Report the first failure as inconclusive, which makes onAnySite try the next node.
			return inconclusive(condition.New(condition.NotChecked, "", best.Message))
		}
		return verdict
	})
	if best.Failed() { // warn of the best node's failure rather than the last node's
		v = best
	}
	if v.Failed() && resumed(ctx) { // the workstation was offline during the test
		return p.clusterBaseline(ctx)
	}

	if !v.Failed() {
		v = covered.failure()
	}
	if v.Failed() && ctx.Err() == nil {
		p.warn("", "the change to the cluster cannot be fully tested: even before it, %s", v.Message)
	}
	return facts.PendingProof{Passed: passed, Served: hostrange.Ranges(lists.Filter(covered.nodes, covered.passed))}
}

// checkClusterBeforeDrains runs a run.ClusterProof. Existing Services may work only until their Pods move. It
// omits NetworkPolicies, because a change of their enforcer may need the drains.
func (p *Prover) checkClusterBeforeDrains(ctx context.Context) error {
	err := p.checkCluster(ctx, false /* provesPolicies */)
	p.cluster.allowsDrains.Store(err == nil)
	return err
}

// SettleCluster implements engine.ClusterProver.
func (p *Prover) SettleCluster(ctx context.Context, r engine.ClusterRound) error {
	p.observeRound(r)
	err := p.checkCluster(ctx, p.cluster.tester.provesPolicies())
	p.cluster.changed = false
	if err == nil && p.record.current().Cluster != nil {
		p.storeCluster(ctx, nil)
	}
	return err
}

// checkCluster runs the cluster's pending proof, if there is one: it waits until a new Service works as it did before
// the change. It stores and returns a regression. It proves NetworkPolicies even if they were not enforced before,
// because the change may have installed their enforcer.
func (p *Prover) checkCluster(ctx context.Context, provesPolicies bool) error {
	stored := p.record.current().Cluster
	if stored == nil {
		return nil
	}

	pending := *stored
	expected := withoutPolicy(pending.Passed)
	success := "a new Deployment and Service work as before the change"
	if provesPolicies {
		expected = append(expected, facts.CheckPolicy)
		success += ", and a new NetworkPolicy is enforced"
	}

	start := time.Now()
	covered := p.coverageAfter(pending)
	v := p.cluster.tester.awaitService(ctx, expected, covered, p.clusterPatience(pending), func(v Verdict) {
		p.events(event.Event{Kind: event.Note,
			Message: "waiting for the cluster to work as before the change: " + v.Message})
	})

	if v.Check == facts.CheckPolicy && !v.Inconclusive {
		v.Message += ". " + enforcerRemedy(v.Peer)
	}

	switch {
	case ctx.Err() != nil:
		return engine.ErrInterrupted
	case !v.Failed():
		p.events(event.Event{Kind: event.Note, Elapsed: time.Since(start),
			Message: success + describeSample(len(covered.nodes), len(p.cluster.tester.cluster.Nodes()))})
		if others := covered.remaining(); len(others) > 0 {
			p.warn("", "the new Service was not reached from %s: %s", hostrange.Format(others),
				covered.results[others[0]].Message)
		}
		return nil
	case v.Check == facts.CheckPolicy && !isPolicyRegression(v, pending):
		p.warn("", "%s", v.Message)
		return nil
	case !v.Inconclusive:
		pending.Failure = v.Condition
	case pending.Failure.Failed() && !p.cluster.mayUndo():
		// An inconclusive test does not clear a known failure, unless this command may be undoing its cause.
	default:
		p.warn("", "the change to the cluster cannot be fully tested: %s", v.Message)
		return nil
	}
	p.storeCluster(ctx, &pending)
	return p.failCluster("since " + changeOf(pending) + ", " + pending.Failure.Message)
}

// coverageAfter returns the nodes to test after a change. A failure is a regression only on a node that reached a new
// Service before the change, or that has joined since.
func (p *Prover) coverageAfter(pending facts.PendingProof) *coverage {
	served := map[string]bool{}
	for _, node := range facts.ExpandRanges(pending.Served) {
		served[node] = true
	}

	covered := p.cluster.newCoverage(served)
	covered.excused = map[string]bool{}
	for _, node := range covered.nodes {
		atStart, wasReachable := p.tester.hosts[node]
		isNew := wasReachable && !atStart.Kubernetes.Joined && len(served) > 0
		covered.excused[node] = (!served[node] && !isNew) || p.allow.AcceptsRegression(node)
	}
	return covered
}

// isPolicyRegression reports whether a failed check of NetworkPolicies shows a regression, or leaves a known one open.
// A change of the enforcer must leave it working, even if policies were not enforced before.
func isPolicyRegression(v Verdict, pending facts.PendingProof) bool {
	if v.Inconclusive {
		return pending.Failure.Is(condition.PolicyUnenforced)
	}
	return slices.Contains(pending.Passed, facts.CheckPolicy) || slices.Contains(pending.Steps, policy.Step)
}

// clusterPatience returns how long a failure may last before it counts.
func (p *Prover) clusterPatience(pending facts.PendingProof) time.Duration {
	switch {
	case pending.Failure.Failed() && !p.cluster.changed && !p.rollsBack():
		return 0 // the failure is known, and nothing has changed since
	case slices.Contains(pending.Steps, controlplane.Step), slices.Contains(pending.Steps, etcd.Step):
		return resyncTime
	}
	return timing.Recovery
}

// ClusterRegressionError reports that a change breaks the cluster as a whole.
type ClusterRegressionError struct{ message string }

func (e *ClusterRegressionError) Error() string {
	return e.message + "\n    Correct the cluster file, and apply it. If the change is not the cause, continue with " +
		condition.Regression.Flag()
}

// failCluster returns an error, or only warns if the user accepts regressions.
func (p *Prover) failCluster(message string) error {
	if p.allow.Has(condition.Regression) {
		p.warn("", "continuing although %s", message)
		return nil
	}
	return &ClusterRegressionError{message}
}

// storeCluster only warns of a failure, because a full disk must not prevent repairs.
func (p *Prover) storeCluster(ctx context.Context, pending *facts.PendingProof) {
	if err := p.record.update(ctx, func(proofs *facts.Proofs) { proofs.Cluster = pending }); err != nil {
		p.warn("", "a later run will not know whether the cluster passed its test: %v", err)
	}
}

// clusterFindings returns a finding if the cluster failed its last test.
func clusterFindings(p *facts.PendingProof) []plan.Finding {
	if p == nil || !p.Failure.Failed() {
		return nil
	}
	return []plan.Finding{{Severity: plan.Risky, Reason: condition.Regression,
		Message: "the cluster failed its test: after " + changeOf(*p) + ", " + p.Failure.Message,
		Remedy:  `Correct the cluster file; "kubewright apply" then tests the cluster again`}}
}
