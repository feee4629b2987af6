package engine

import (
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

func (r Round) hasApplications() bool { return r.Complete != nil && r.Complete.Applications }

// admitsApplications reports whether the cluster's latest plan is usable, and lets applications run.
func (x *execution) admitsApplications() bool {
	return x.latest.hasApplications() && x.latest.plan != nil && x.latest.plan.BlockedHosts()[""] == ""
}

// mayPostpone reports whether the user has confirmed work, and that work can wait for applications.
func (x *execution) mayPostpone() bool {
	return x.showedWork && x.admitsApplications() && x.latest.Complete.Advanced == nil
}

// heldBack returns the application steps and findings of the latest round.
func (x *execution) heldBack() heldBack {
	held := x.latest.held
	held.Findings = override(held.Findings, x.loop.Allow, x.agreed)
	return held
}

// heldBack holds the application steps and findings of a round. The loop takes them out of every round, so that they
// cannot block the cluster.
type heldBack struct {
	Steps    []plan.Step
	Findings []plan.Finding
	// awaited holds, for each step of the cluster that requires application steps, those steps.
	// The cluster's plan omits these conditions.
	awaited map[plan.StepID][]plan.StepID
}

// holdBack returns a round without its application steps and findings, and returns those separately.
func holdBack(r Round) (Round, heldBack) {
	var held heldBack
	steps := r.Steps
	findings := r.Findings
	r.Steps = make([]plan.Step, 0, len(steps))
	r.Findings = nil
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

// detach modifies the cluster's steps so that they no longer require application steps. For each step that it modifies,
// it returns the application steps that the step required.
func detach(cluster, applications []plan.Step) map[plan.StepID][]plan.StepID {
	held := map[plan.StepID]bool{}
	awaited := map[plan.StepID][]plan.StepID{}
	for _, s := range applications {
		held[s.StepID] = true
	}

	// A prerequisite never mixes cluster steps and application steps, so its first step decides.
	isHeld := func(c plan.Prerequisite) bool { return len(c.Of) > 0 && held[c.Of[0]] }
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
func (h heldBack) withoutWanted(host string, orphans []resource.ID) []resource.ID {
	return slices.DeleteFunc(slices.Clone(orphans), func(id resource.ID) bool {
		return h.wants(host, id) || slices.ContainsFunc(h.Steps, func(s plan.Step) bool {
			return s.Host == host && slices.Contains(s.Replaces, id)
		})
	})
}

// wants reports whether an application step on a host has a resource.
func (h heldBack) wants(host string, id resource.ID) bool {
	return slices.ContainsFunc(h.Steps, func(s plan.Step) bool {
		return s.Host == host &&
			slices.ContainsFunc(s.Resources, func(r resource.Resource) bool { return r.ID() == id })
	})
}
