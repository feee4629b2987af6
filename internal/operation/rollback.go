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

// FindRollback returns the target of a rollback: the given revision or, for 0, the last file with which the cluster was
// healthy. The session must have taken a snapshot.
func FindRollback(ctx context.Context, s *engine.Session, revision int) (*rollback.Target, error) {
	h := History{store: s.Revisions()}
	log := s.Revisions().Log()
	if len(log.Revisions) == 0 {
		return nil, errors.New("the cluster has no revision to roll back to")
	}

	healthy, targetErr := LastHealthy(ctx, s)
	healthyRevision := log.LastHealthy(healthy.File)
	stored := healthy
	chosen := healthyRevision
	if revision != 0 { // this also replaces targetErr: a named revision needs no healthy file
		stored, targetErr = h.File(ctx, revision)
		chosen = lists.First(log.Revisions, func(r history.Revision) bool { return r.Number == revision })
	}
	latest, latestErr := h.File(ctx, log.Latest().Number)
	if err := cmp.Or(targetErr, latestErr); err != nil {
		return nil, err
	}

	hosts, _ := s.FileHosts()
	result := &rollback.Target{File: stored.File, Revision: chosen.Number, Log: log, Inputs: chosen.Inputs,
		Healthy: chosen.Number == healthyRevision.Number,
		Servers: upgrade.State{Cluster: s.Cluster(), Hosts: hosts}.Servers()}
	result.Spec, targetErr = v1alpha1.Parse(result.String(), result.File)
	result.Latest, latestErr = v1alpha1.Parse("the latest revision", latest.File)
	result.ReadLater(func(name string) ([]byte, error) { return s.Revisions().File(ctx, name) })
	return result, cmp.Or(targetErr, latestErr)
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
	incompleteErr, incomplete := errors.AsType[*engine.IncompleteError](err)
	if !incomplete || s.Refresh(ctx) != nil {
		return false
	}
	hosts, _ := s.Facts()
	stored := proof.Stored(s.Cluster(), hosts)
	return slices.ContainsFunc(incompleteErr.Result.Failed,
		func(f run.Failure) bool { return blamesChange(f, incompleteErr.Plan, stored) })
}

// blamesChange reports whether a failed step of plan p points to the change in the cluster file as its cause. stored
// holds the tests of the hosts and of the cluster that are pending or have failed.
func blamesChange(f run.Failure, p *plan.Plan, stored facts.Proofs) bool {
	_, breaksCluster := errors.AsType[*proof.ClusterRegressionError](f.Err)
	if breaksCluster || (stored.Cluster != nil && stored.Cluster.Failure.Failed()) {
		return true
	}
	if regression, isRegression := errors.AsType[*proof.RegressionError](f.Err); isRegression {
		// Only a failed test of the canary, the first host that got the change, counts. The checks of users' Pods and
		// of the SSH login do not count.
		hostReachable := regression.Unwrap() == nil
		return regression.Canary && regression.Failure.Failed() && hostReachable &&
			regression.Check != facts.CheckReadyPods &&
			regression.Check != facts.CheckLogin
	}

	// A step does not count if it changes nothing, concerns the user's applications or Pods, lost its host, or never
	// ran.
	step := lists.First(p.Steps, func(step plan.StepChange) bool { return step.StepID == f.Step })
	if len(step.Changes) == 0 || step.Application != "" || step.Drains() || step.Uncordons || agent.IsLost(f.Err) ||
		errors.Is(f.Err, run.ErrUnsafe) || errors.Is(f.Err, run.ErrNotBegun) {
		return false
	}

	disruptive := step.Group != "" // only a step that disrupts its host is in a disruption group
	if !disruptive && stored.Cluster != nil && slices.Contains(stored.Cluster.Steps, step.Name) {
		return true // the step changed an add-on, and the test of the cluster is pending
	}
	pending, hasPending := stored.Pending[step.Host]
	failedOnCanary := pending.Canary && slices.Contains(pending.Steps, string(step.Key()))
	disruptiveWithoutPendingTest := !hasPending && disruptive
	return failedOnCanary || disruptiveWithoutPendingTest
}
