package proof

import (
	"context"
	"fmt"
	"slices"
	"time"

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
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const (
	// baselineTime limits the test before a change, which may be an urgent repair.
	baselineTime = 45 * time.Second
	// resyncTime replaces timing.Recovery after an API server has restarted. The controllers then elect a leader, and
	// kube-proxy and CoreDNS back off for up to two minutes.
	resyncTime = 3 * time.Minute
)

// ClusterProver implements engine.ClusterProver. It shares the record of the hosts' prover.
type ClusterProver struct {
	prover *Prover
	// tester and round belong to the latest round.
	tester *Tester
	round  engine.ClusterRound
	// changed is true if this command has changed the cluster since its last test.
	changed bool
	// inherited is true if a test was already pending when this command began.
	inherited bool
	// drainTest is a lock that holds the result of the test before drains, or nil until that test has run.
	drainTest chan *error
}

// Cluster returns a prover for the cluster as a whole.
func (p *Prover) Cluster() *ClusterProver {
	c := &ClusterProver{prover: p, inherited: p.record.current().Cluster != nil, drainTest: make(chan *error, 1)}
	c.drainTest <- nil
	return c
}

// affectsCluster reports whether a step changes the control plane, the network or an add-on of a running cluster.
func (c *ClusterProver) affectsCluster(s plan.StepChange) bool {
	switch s.Name {
	case controlplane.Step, etcd.Step, network.HostStep, nodelocaldns.Step:
		return c.prover.Covers(s.Host)
	case approver.Step, clusterobjects.Join, clusterobjects.Records: // these change with every new host
		return false
	}
	return len(c.prover.hosts) > 0 && s.Leaves == "" && (s.Application != "" || s.Scope() == plan.ClusterScope)
}

// rollsBack reports whether this command may be undoing an earlier one. The last healthy file alone does not show that,
// because an upgrade with --kubernetes leaves the file unchanged.
func (c *ClusterProver) rollsBack() bool { return c.inherited && c.round.LastHealthy }

func (c *ClusterProver) observe(r engine.ClusterRound) {
	c.round, c.tester = r, NewTester(c.prover.tester.fleet, r.Cluster, r.Hosts)
}

// BeforeRound implements engine.ClusterProver. A pending test keeps its baseline, so a rerun erases no regression.
func (c *ClusterProver) BeforeRound(ctx context.Context, r engine.ClusterRound, changes []plan.StepChange) {
	c.observe(r)
	if changes = lists.Filter(changes, c.affectsCluster); len(changes) == 0 {
		return
	}
	var pending facts.PendingProof
	if stored := c.prover.record.current().Cluster; stored != nil {
		pending = *stored
	} else if !c.changed {
		pending.Passed = c.baseline(ctx)
	}
	c.changed = true
	<-c.drainTest
	c.drainTest <- nil
	if len(pending.Passed) > 0 && ctx.Err() == nil {
		names := lists.Map(changes, func(s plan.StepChange) string { return s.Name })
		pending.Steps = union(pending.Steps, names, maxSettings)
		c.store(ctx, &pending)
	}
}

// baseline returns the checks that pass before a change, and warns of the rest. After a failure it tries a second
// node, because the fault may be local to the first.
func (c *ClusterProver) baseline(ctx context.Context) (passed []facts.ProofCheck) {
	if len(engine.ReadyControlPlanes(c.round.Cluster, c.round.Hosts)) == 0 {
		return nil
	}
	resumed := c.tester.fleet.WatchPauses()
	limited, cancel := context.WithTimeout(ctx, baselineTime)
	defer cancel()
	var best Verdict
	v := c.tester.onAnySite(limited, 0, func(s site) Verdict {
		r, first := c.tester.testService(limited, s), !best.Failed() || best.Inconclusive
		if n := len(r.Passed()); n > len(passed) || first && n == len(passed) {
			passed, best = r.Passed(), r.Verdict()
		}
		if v := r.Verdict(); !first || !v.Failed() || v.Inconclusive {
			return v
		}
		return inconclusive(condition.New(condition.NotChecked, "", best.Message)) // selects the next node
	})
	if best.Failed() {
		v = best
	}
	if v.Failed() && resumed(ctx) {
		return c.baseline(ctx)
	}
	if v.Failed() && ctx.Err() == nil {
		c.warn("the change to the cluster cannot be fully tested: even before it, " + v.Message)
	}
	return passed
}

// BeforeStep implements engine.ClusterProver. It tries a changed Corefile, and tests the cluster before the first
// drain. A rollback may need its drains to repair the cluster, so they never wait.
func (c *ClusterProver) BeforeStep(ctx context.Context, s *plan.StepChange) error {
	if s.Name == dns.Step && c.affectsCluster(*s) {
		return c.tryCorefile(ctx, s)
	}
	if !s.Drains() || c.rollsBack() {
		return nil
	}
	result := <-c.drainTest
	if result == nil {
		result = new(c.test(ctx))
	}
	c.drainTest <- result
	return *result
}

// After implements engine.ClusterProver.
func (c *ClusterProver) After(ctx context.Context, r engine.ClusterRound) error {
	c.observe(r)
	err := c.test(ctx)
	if c.changed = false; err == nil && c.prover.record.current().Cluster != nil {
		c.store(ctx, nil)
	}
	return err
}

// test runs the pending test, if there is one. It stores and returns a regression.
func (c *ClusterProver) test(ctx context.Context) error {
	stored := c.prover.record.current().Cluster
	if stored == nil {
		return nil
	}
	pending, start := *stored, time.Now()
	v := c.tester.awaitService(ctx, pending.Passed, c.patience(pending), func(v Verdict) {
		c.prover.events(event.Event{Kind: event.Note,
			Message: "waiting for the cluster to work as before the change: " + v.Message})
	})
	switch {
	case ctx.Err() != nil:
		return engine.ErrInterrupted
	case !v.Failed():
		c.prover.events(event.Event{Kind: event.Note, Elapsed: time.Since(start),
			Message: "a new Deployment and Service work as before the change"})
		return nil
	case !v.Inconclusive:
		pending.Failure = v.Condition
	case !pending.Failure.Failed() || c.rollsBack(): // otherwise nothing suggests that the fault has ended
		c.warn("the change to the cluster cannot be fully tested: " + v.Message)
		return nil
	}
	c.store(ctx, &pending)
	return c.regression("since " + changeOf(pending) + ", " + pending.Failure.Message)
}

// patience returns how long a failure may last before it counts.
func (c *ClusterProver) patience(pending facts.PendingProof) time.Duration {
	switch {
	case pending.Failure.Failed() && !c.changed && !c.prover.rollback:
		return 0 // the cluster has had its time
	case slices.Contains(pending.Steps, controlplane.Step), slices.Contains(pending.Steps, etcd.Step):
		return resyncTime
	}
	return timing.Recovery
}

// regression returns an error, or only warns if the user accepts regressions.
func (c *ClusterProver) regression(message string) error {
	if c.prover.allow.Has(condition.Regression) {
		c.warn("continuing although " + message)
		return nil
	}
	return fmt.Errorf("%s\n    Correct the cluster file. If the change is not the cause, continue with %s", message,
		condition.Regression.Flag())
}

// store only warns of a failure, because a full disk must not prevent repairs.
func (c *ClusterProver) store(ctx context.Context, pending *facts.PendingProof) {
	if err := c.prover.record.update(ctx, func(proofs *facts.Proofs) { proofs.Cluster = pending }); err != nil {
		c.warn("a later run will not know whether the cluster passed its test: " + err.Error())
	}
}

func (c *ClusterProver) warn(message string) {
	c.prover.events(event.Event{Kind: event.Warning, Message: message})
}

// clusterFindings returns a finding if the cluster failed its last test.
func clusterFindings(p *facts.PendingProof) []plan.Finding {
	if p == nil || !p.Failure.Failed() {
		return nil
	}
	return []plan.Finding{{Warning: true, Reason: condition.Regression,
		Message: "the cluster failed its test: after " + changeOf(*p) + ", " + p.Failure.Message,
		Remedy:  `Correct the cluster file; "kubewright apply" then tests the cluster again`}}
}
