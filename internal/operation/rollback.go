package operation

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation/rollback"
)

// FindRollback reads a revision or, for 0, the last healthy file. The session must have taken a snapshot.
func FindRollback(ctx context.Context, s *engine.Session, revision int) (*rollback.Target, error) {
	h := History{store: s.Revisions()}
	log := s.Revisions().Log()
	if len(log.Revisions) == 0 {
		return nil, errors.New("the cluster has no revision to roll back to")
	}

	healthy, err := LastHealthy(ctx, s)
	target := healthy
	chosen := log.LastHealthy(healthy.File)
	if revision != 0 {
		target, err = h.File(ctx, revision)
		chosen = lists.First(log.Revisions, func(r history.Revision) bool { return r.Number == revision })
	}
	latest, latestErr := h.File(ctx, log.Latest().Number)
	if err = cmp.Or(err, latestErr); err != nil {
		return nil, err
	}

	hosts, _ := s.FileHosts()
	r := &rollback.Target{File: target.File, Revision: chosen.Number, Log: log, Inputs: chosen.Inputs,
		Healthy: chosen.Number == log.LastHealthy(healthy.File).Number,
		Servers: upgrade.State{Cluster: s.Cluster(), Hosts: hosts}.Servers()}
	r.Spec, err = v1alpha1.Parse(r.String(), r.File)
	r.Latest, latestErr = v1alpha1.Parse("the latest revision", latest.File)
	r.ReadLater(func(name string) ([]byte, error) { return s.Revisions().File(ctx, name) })
	return r, cmp.Or(err, latestErr)
}

// Change describes the apply for the checks of a rollback.
func (a Apply) Change(s *engine.Session) rollback.Change {
	hosts, _ := s.FileHosts()
	return rollback.Change{State: upgrade.State{Cluster: s.Cluster(), Hosts: hosts, Bundles: a.Bundles},
		File: a.File, Dir: a.Dir, Bundle: a.Reference}
}

// BlamesChange reports whether an apply failed at a canary or at a test of the cluster. Users' Pods, drains, rollout
// commands and lost hosts do not count.
func BlamesChange(ctx context.Context, s *engine.Session, err error) bool {
	if _, network := errors.AsType[*status.PodNetworkError](err); network || failedGate(err) {
		return true
	}
	left, incomplete := errors.AsType[*engine.IncompleteError](err)
	if !incomplete || s.Refresh(ctx) != nil {
		return false
	}
	hosts, _ := s.Facts()
	stored := proof.Stored(s.Cluster(), hosts)
	return slices.ContainsFunc(left.Result.Failed,
		func(f run.Failure) bool { return blamesChange(f, left.Plan, stored) })
}

func blamesChange(f run.Failure, p *plan.Plan, stored facts.Proofs) bool {
	_, breaksCluster := errors.AsType[*proof.ClusterRegressionError](f.Err)
	if breaksCluster || (stored.Cluster != nil && stored.Cluster.Failure.Failed()) {
		return true
	}
	if e, is := errors.AsType[*proof.RegressionError](f.Err); is {
		return e.Canary && e.Failure.Failed() && e.Unwrap() == nil && e.Check != facts.CheckReadyPods &&
			e.Check != facts.CheckLogin
	}

	s := lists.First(p.Steps, func(s plan.StepChange) bool { return s.StepID == f.Step })
	if len(s.Changes) == 0 || s.Application != "" || s.Drains() || s.Uncordons || agent.IsLost(f.Err) ||
		errors.Is(f.Err, run.ErrUnsafe) || errors.Is(f.Err, run.ErrNotBegun) {
		return false
	}
	if s.Group == "" && stored.Cluster != nil && slices.Contains(stored.Cluster.Steps, s.Name) {
		return true // an add-on
	}
	pending, exists := stored.Pending[s.Host]
	return (pending.Canary && slices.Contains(pending.Steps, string(s.Key()))) || (!exists && s.Group != "")
}
