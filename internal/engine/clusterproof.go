package engine

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// ClusterProver finds out whether the cluster as a whole still works after the changes of complete rounds. Its pending
// check also reaches the scheduler, through run.Prover.
type ClusterProver interface {
	// BeginCluster stores the baseline, if the changes could break the cluster. It never prevents them.
	BeginCluster(ctx context.Context, r ClusterRound, changes []plan.StepChange)
	// SettleCluster returns an error if something that worked before no longer does, also after an earlier command's
	// changes.
	SettleCluster(context.Context, ClusterRound) error
}

// ClusterRound describes a round to a ClusterProver.
type ClusterRound struct {
	Snapshot
	// LastHealthy is true unless the cluster file differs from one with which the cluster was last healthy.
	LastHealthy bool
}

func (x *execution) clusterRound() ClusterRound {
	return ClusterRound{Snapshot: x.latest.Snapshot, LastHealthy: !x.latest.replacesHealthy}
}

// checksCluster reports whether the latest round is checked. Urgent work is not.
func (x *execution) checksCluster() bool {
	return x.loop.Cluster != nil && x.latest.Complete != nil && x.latest.Complete.Advanced == nil
}

// clusterChanges returns the steps that have changes, without the applications that the cluster does not depend on.
func (x *execution) clusterChanges(p *plan.Plan) []plan.StepChange {
	providers := slices.Concat(slices.Collect(maps.Values(x.latest.held.awaited))...)
	return lists.Filter(p.Steps, func(s plan.StepChange) bool {
		return len(s.Changes) > 0 && s.Phase != plan.SuccessPhase &&
			(s.Application == "" || slices.Contains(providers, s.StepID))
	})
}

// verifyCluster runs the cluster's pending test. It returns a failure as an IncompleteError, like that of a step, and
// records in x.onlyUnhealthy whether the test failed.
func (x *execution) verifyCluster(ctx context.Context) error {
	if x.loop.Cluster == nil {
		return nil
	}
	err := x.loop.Cluster.SettleCluster(ctx, x.clusterRound())
	x.onlyUnhealthy = err != nil
	if err == nil || errors.Is(err, ErrInterrupted) {
		return err
	}
	failure := run.Failure{Step: run.Proof{Kind: run.ClusterProof}.StepID(), Err: err}
	return &IncompleteError{Plan: &plan.Plan{}, Result: run.Result{Failed: []run.Failure{failure}}}
}
