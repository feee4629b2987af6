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

// ClusterProver shows that the cluster as a whole still works after the changes of complete rounds.
type ClusterProver interface {
	// BeforeRound records what works, if the changes could break it. It never prevents them.
	BeforeRound(ctx context.Context, r ClusterRound, changes []plan.StepChange)
	// BeforeStep implements run.Options.BeforeStep for that round.
	BeforeStep(context.Context, *plan.StepChange) error
	// After returns an error if something that worked before no longer does, also after an earlier command's changes.
	After(context.Context, ClusterRound) error
}

// ClusterRound describes a round to a ClusterProver.
type ClusterRound struct {
	Snapshot
	// LastHealthy is true unless the cluster file differs from one with which the cluster was last healthy.
	LastHealthy bool
}

func (x *execution) clusterRound() ClusterRound {
	return ClusterRound{x.latest.Snapshot, !x.latest.replacesHealthy}
}

// provesCluster reports whether the latest round is tested. Urgent work is not.
func (x *execution) provesCluster() bool {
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

// verifyCluster runs the cluster's pending test.
func (x *execution) verifyCluster(ctx context.Context) error {
	if x.loop.Cluster == nil {
		return nil
	}
	err := x.loop.Cluster.After(ctx, x.clusterRound())
	x.onlyUnhealthy = err != nil
	if err == nil || errors.Is(err, ErrInterrupted) {
		return err
	}
	failure := run.Failure{Step: plan.StepID{Host: "cluster", Name: run.ProofStep}, Err: err}
	return &IncompleteError{&plan.Plan{}, run.Result{Failed: []run.Failure{failure}}}
}
