package plan

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// Removes reports whether the step removes or destroys anything.
func (s *StepChange) Removes() bool {
	return len(s.deletions()) > 0 || slices.ContainsFunc(s.Changes, func(r ResourceChange) bool {
		return r.Action == Remove || s.destroys(r.Resource)
	})
}

// destroys reports whether every change of one of the step's resources is destructive.
func (s *StepChange) destroys(id resource.ID) bool {
	return s.Resets() || (s.Phase != CleanupPhase && kinds.TraitsOf(id).Risk == resource.RiskDestructive)
}

// target identifies a resource regardless of which host applies it. The host is empty for a cluster-wide resource.
type target struct {
	host string
	id   resource.ID
	// object names one deletion of a resource that stands for many objects.
	object string
}

func (s *StepChange) target(id resource.ID) target {
	if ofCluster(id) {
		return target{id: id}
	}
	return target{host: s.Host, id: id}
}

// deletions returns the API objects and releases that the step prunes.
func (s *StepChange) deletions() (list []target) {
	for _, r := range s.Changes {
		if s.destroys(r.Resource) || kinds.TraitsOf(r.Resource).Scope == resource.ScopeHost {
			continue
		}
		for _, c := range r.Changes {
			if c.Action == resource.Delete {
				list = append(list, target{id: r.Resource, object: c.What})
			}
		}
	}
	return list
}

// Announcement holds the destructive changes that a user saw in a plan. An apply plans again after each round, and
// later plans are not shown.
type Announcement struct {
	targets map[target]bool
	// leaving holds the hosts whose removal the user saw in the plan. An earlier round may determine which of the
	// removal steps have work, so all of those steps count as shown.
	leaving map[string]bool
	// incomplete holds the hosts whose steps could not all be computed, so the plan did not show their cleanup.
	incomplete map[string]bool
	// unobserved holds the resources whose changes the plan could not show.
	unobserved map[target]bool
}

// Announcement returns the destructive changes that the plan shows, so that later rounds of the apply can be limited to
// what the user has seen. A destructive resource that could not be observed counts as shown if its host has a warning.
func (p *Plan) Announcement() Announcement {
	shown := Announcement{targets: map[target]bool{}, leaving: map[string]bool{}, incomplete: map[string]bool{},
		unobserved: map[target]bool{}}
	warned := map[string]bool{}
	for _, f := range p.Problems {
		if f.Severity == Risky && f.Host != "" {
			warned[f.Host] = true
		}
	}

	for _, s := range p.Graph {
		// s.Leaves names the host that the step removes, if any. The removal counts as shown if the plan has a warning
		// about that host.
		shown.leaving[s.Leaves] = warned[s.Leaves]
		shown.incomplete[s.Host] = shown.incomplete[s.Host] || s.preventsCleanup()
	}

	for i := range p.Steps {
		shown.addStep(&p.Steps[i], warned)
	}
	return shown
}

// addStep records the destructive changes that the plan shows for a step. The argument warned holds the hosts that have
// a warning.
func (a Announcement) addStep(s *StepChange, warned map[string]bool) {
	if s.Resets() && s.Leaves != "" { // the warning about a rename has no host, but the plan shows the reset
		a.leaving[s.Leaves] = true
	}

	for _, r := range s.Changes {
		if s.destroys(r.Resource) {
			a.targets[s.target(r.Resource)] = true
		}
	}
	for _, t := range s.deletions() {
		a.targets[t] = true
	}
	for _, e := range s.restarts() {
		a.targets[target{host: s.Host, id: e.Fix}] = true
	}

	for _, r := range s.Unknown {
		t := s.target(r.Resource)
		a.unobserved[t] = true
		if warned[t.host] { // the warning stands in for the change that could not be shown
			a.targets[t] = true
		}
	}
}

// Exceeded returns a blocking finding for each destructive change in a later plan that the user did not see in the
// original plan.
func (a Announcement) Exceeded(later *Plan) []Finding {
	var findings []Finding
	for i := range later.Steps {
		s := &later.Steps[i]
		findings = append(findings, a.unannouncedDeletions(s)...)
		for _, r := range s.Changes {
			// A cleanup counts as destructive only on a host for which the original plan could not compute all steps,
			// and therefore showed no cleanup.
			unseenCleanup := s.Phase == CleanupPhase && a.incomplete[s.Host]
			destructive := s.destroys(r.Resource) || unseenCleanup
			// The user saw the change itself, or the removal of the host that the change is part of.
			shown := a.targets[s.target(r.Resource)] || a.leaving[s.Leaves]
			if !destructive || shown {
				continue
			}
			findings = append(findings, Finding{Severity: Error, Application: s.Application,
				Message: fmt.Sprintf("apply stopped before a destructive change that was not in the plan: %s: %s",
					s.Title(), kinds.Display(r.Resource)),
				Remedy: "Run \"kubewright plan\" to review it, then apply again"})
		}
	}
	return findings
}

// unannouncedDeletions returns a blocking finding if a step deletes more than the user saw.
func (a Announcement) unannouncedDeletions(s *StepChange) []Finding {
	var names []string
	remedy := `Run "kubewright plan" to review them, then apply again`
	for _, t := range s.deletions() {
		if !a.targets[t] {
			names = append(names, t.object)
			if a.unobserved[s.target(t.id)] {
				remedy = "The API could not be queried when the plan was made, but responds now. A second " +
					`"kubewright apply" shows the deletions and finishes the work`
			}
		}
	}

	if len(names) == 0 {
		return nil
	}
	return []Finding{{Severity: Error, Application: s.Application,
		Message: "stopped before deletions that were not in the plan: " + words.Join(names, maxNames), Remedy: remedy}}
}
