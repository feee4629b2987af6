package engine

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Applications is the operation that follows the cluster's, whatever its result. The loop takes the steps and findings
// of applications out of every round, so that they cannot block the cluster, and leaves them to this operation.
type Applications interface {
	// Plan returns the applications' part of the first plan, which the user confirms together with the cluster's.
	Plan(context.Context, *Execution) *plan.Plan
	// Run is called with that part once the cluster's rounds have ended with clusterErr, which may be nil.
	Run(ctx context.Context, x *Execution, shown *plan.Plan, clusterErr error) error
}

func (r Round) hasApplications() bool { return r.Complete != nil && r.Complete.Applications != nil }

// runApplications runs the applications, unless the cluster's rounds were interrupted, or ended without a usable plan.
func (x *Execution) runApplications(ctx context.Context, clusterErr error) error {
	if x.applications == nil || !x.latest.hasApplications() || ctx.Err() != nil && clusterErr != nil ||
		x.latest.plan == nil || x.latest.plan.BlockedHosts()[""] != "" {
		return nil
	}
	return x.latest.Complete.Applications.Run(ctx, x, x.applications, clusterErr)
}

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

// HeldBack holds the application steps and findings of a round.
type HeldBack struct {
	Steps    []plan.Step
	Findings []plan.Finding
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
	return r, held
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
