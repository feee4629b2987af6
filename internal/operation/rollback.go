package operation

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// Rollback is an earlier cluster file to return to. Apply does the work.
type Rollback struct {
	File []byte
	// Revision is 0 if the history no longer has the last healthy file.
	Revision int
	// Healthy is true if File is the last healthy one.
	Healthy bool
	// Log is the history from which the file was chosen.
	Log history.Log
	// spec is the parsed File, and latest the file of the latest revision.
	spec, latest *v1alpha1.Cluster
	// inputs is nil if none were recorded.
	inputs *history.Inputs
}

// FindRollback reads a revision or, for 0, the last healthy file. The session must have taken a snapshot.
func FindRollback(ctx context.Context, s *engine.Session, revision int) (*Rollback, error) {
	h, log := History{store: s.Revisions()}, s.Revisions().Log()
	if len(log.Revisions) == 0 {
		return nil, errors.New("the cluster has no revision to roll back to")
	}
	healthy, err := LastHealthy(ctx, s)
	target, chosen := healthy, log.LastHealthy(healthy.File)
	if revision != 0 {
		target, err = h.File(ctx, revision)
		chosen = lists.First(log.Revisions, func(r history.Revision) bool { return r.Number == revision })
	}
	latest, latestErr := h.File(ctx, log.Latest().Number)
	if err = cmp.Or(err, latestErr); err != nil {
		return nil, err
	}
	r := &Rollback{File: target.File, Revision: chosen.Number, Log: log, inputs: chosen.Inputs,
		Healthy: chosen.Number == log.LastHealthy(healthy.File).Number}
	r.spec, err = v1alpha1.Parse(r.String(), r.File)
	r.latest, latestErr = v1alpha1.Parse("the latest revision", latest.File)
	return r, cmp.Or(err, latestErr)
}

func (r *Rollback) String() string {
	if r.Revision == 0 {
		return "the last healthy file"
	}
	return fmt.Sprint("revision ", r.Revision)
}

// Current reports whether no run has changed the cluster since the revision.
func (r *Rollback) Current() bool { return r.Revision == r.Log.Latest().Number }

// Kubernetes returns the version to return to, or "" if it is unknown.
func (r *Rollback) Kubernetes() string {
	if r.inputs != nil {
		return r.inputs.Kubernetes
	}
	return r.spec.KubernetesVersion
}

// Undoes reports whether the rollback differs from an apply.
func (r *Rollback) Undoes(a Apply) bool {
	return !bytes.Equal(r.File, a.File) || cmp.Or(r.Kubernetes(), a.Kubernetes) != a.Kubernetes
}

// BlamesChange reports whether an apply failed at a canary or at a test of the cluster. Users' Pods, drains, rollout
// commands and lost hosts do not count.
func BlamesChange(ctx context.Context, s *engine.Session, err error) bool {
	if _, network := errors.AsType[*status.PodNetworkError](err); network {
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
	if stored.Cluster != nil && stored.Cluster.Failure.Failed() {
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
	return pending.Canary && slices.Contains(pending.Steps, string(s.Key())) || !exists && s.Group != ""
}
