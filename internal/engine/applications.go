package engine

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Applications orders the rounds of the cluster and those of the user's applications. The loop takes the steps and
// findings of applications out of every round, so that they cannot block the cluster.
type Applications interface {
	// Plan returns the applications' part of the first plan, which the user confirms together with the cluster's.
	Plan(context.Context, *Execution) *plan.Plan
	// Run is called with that part. It runs the cluster's rounds with Execution.Converge, and the applications.
	Run(ctx context.Context, x *Execution, shown *plan.Plan) (clusterErr, applicationsErr error)
}

func (r Round) hasApplications() bool { return r.Complete != nil && r.Complete.Applications != nil }

// AdmitsApplications reports whether the cluster's latest plan is usable, and lets applications run.
func (x *Execution) AdmitsApplications() bool {
	return x.latest.hasApplications() && x.latest.plan != nil && x.latest.plan.BlockedHosts()[""] == ""
}

// MayPostpone reports whether the user has confirmed work, and that work can wait for applications.
func (x *Execution) MayPostpone() bool {
	return x.showedWork && x.AdmitsApplications() && x.latest.Complete.Advanced == nil
}

// OnlyUnhealthy reports whether the cluster's rounds failed only in checks, which an application may have broken.
func (x *Execution) OnlyUnhealthy() bool { return x.onlyUnhealthy }

// ClusterPlan returns the latest plan of the cluster's own steps. It is nil after planning has failed.
func (x *Execution) ClusterPlan() *plan.Plan { return x.latest.plan }

// Ran reports whether steps have run since the first plan.
func (x *Execution) Ran() bool { return x.ran }

// Stale reports whether steps have run since the latest plan of the cluster.
func (x *Execution) Stale() bool { return x.stale }

// Review limits a later plan of applications to what the user confirmed, and reports its new warnings.
func (x *Execution) Review(p *plan.Plan) {
	x.restrict(p)
	x.reportWarnings(p)
}

// HeldBack returns the application steps and findings of the latest round.
func (x *Execution) HeldBack() HeldBack {
	held := x.latest.held
	held.Findings = override(held.Findings, x.loop.Allow, x.agreed)
	return held
}

// Awaited returns, for each step of the cluster that requires application steps, those steps. The cluster's plan omits
// these conditions.
func (x *Execution) Awaited() map[plan.StepID][]plan.StepID { return x.latest.held.awaited }

// HeldBack holds the application steps and findings of a round.
type HeldBack struct {
	Steps    []plan.Step
	Findings []plan.Finding
	awaited  map[plan.StepID][]plan.StepID
}

// holdBack returns a round without its application steps and findings, and returns those separately.
func holdBack(r Round) (Round, HeldBack) {
	var held HeldBack
	steps, findings := r.Steps, r.Findings
	r.Steps, r.Findings = make([]plan.Step, 0, len(steps)), nil
	for _, s := range steps {
		if s.Application == "" {
			r.Steps = append(r.Steps, s)
		} else {
			held.Steps = append(held.Steps, s)
		}
	}
	for _, f := range findings {
		if f.Application == "" {
			r.Findings = append(r.Findings, f)
		} else {
			held.Findings = append(held.Findings, f)
		}
	}
	held.awaited = detach(r.Steps, held.Steps)
	return r, held
}

// detach removes the conditions on applications from the cluster's steps, and returns their steps; see Awaited.
func detach(cluster, applications []plan.Step) map[plan.StepID][]plan.StepID {
	held, awaited := map[plan.StepID]bool{}, map[plan.StepID][]plan.StepID{}
	for _, s := range applications {
		held[s.StepID] = true
	}
	// No goal is provided by both kinds of steps.
	isHeld := func(c plan.Condition) bool { return len(c.Of) > 0 && held[c.Of[0]] }
	for i, s := range cluster {
		for _, c := range s.Requires {
			if isHeld(c) {
				awaited[s.StepID] = append(awaited[s.StepID], c.Of...)
			}
		}
		if awaited[s.StepID] != nil {
			cluster[i].Requires = slices.DeleteFunc(slices.Clone(s.Requires), isHeld)
		}
	}
	return awaited
}

// withoutWanted returns the orphans of a host without the resources of application steps, which the host was not told
// about, and without those that must stay until an application step is done.
func (h HeldBack) withoutWanted(host string, orphans []resource.ID) []resource.ID {
	return slices.DeleteFunc(slices.Clone(orphans), func(id resource.ID) bool {
		return h.Wants(host, id) || slices.ContainsFunc(h.Steps, func(s plan.Step) bool {
			return s.Host == host && slices.Contains(s.Replaces, id)
		})
	})
}

// Wants reports whether an application step on a host has a resource.
func (h HeldBack) Wants(host string, id resource.ID) bool {
	return slices.ContainsFunc(h.Steps, func(s plan.Step) bool {
		return s.Host == host &&
			slices.ContainsFunc(s.Resources, func(r resource.Resource) bool { return r.ID() == id })
	})
}
