package plan

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Unobserved returns the hosts that are missing or skipped, each with the reason for the steps that need it. The reason
// has no details, because the plan reports them once for all steps.
func (p *Plan) Unobserved() map[string]string {
	all := map[string]string{}
	for host := range p.Missing {
		all[host] = host + " is unreachable"
	}
	for _, s := range p.Skipped {
		all[s.Host] = "this run skips " + s.Host
	}
	return all
}

// strandsSkipped returns a blocking finding if the plan has a change that would break the Pods of skipped workers that
// are Ready. The map notReady has an entry for each known Node. A worker without an entry counts as down, unless it was
// skipped only because the user excluded it.
func (p *Plan) strandsSkipped(notReady map[string]bool) []Finding {
	var liveWorkers []string
	for _, s := range p.Skipped {
		down, hasNode := notReady[s.Host]
		excludedByUser := s.Reason == facts.SkipExcluded
		if !down && (hasNode || excludedByUser) {
			liveWorkers = append(liveWorkers, s.Host)
		}
	}

	if liveWorkers == nil {
		return nil
	}

	// Step.Disconnects names a resource whose change cuts workers off from the API unless they are reconfigured too.
	// That is the case only if the resource changes on every host that has it. If it is already up to date on some
	// host, the other hosts only repair a manual edit or catch up.
	disconnecting := map[StepID]bool{}
	upToDateSomewhere := map[resource.ID]bool{}
	for i := range p.Steps {
		disconnecting[p.Steps[i].StepID] = p.Steps[i].changes(p.Steps[i].Disconnects)
	}

	for i := range p.Graph {
		if s := &p.Graph[i]; !disconnecting[s.StepID] {
			upToDateSomewhere[s.Disconnects] = true
		}
	}

	for i := range p.Steps {
		s := &p.Steps[i]
		cutsOffAPI := s.disconnects() && !upToDateSomewhere[s.Disconnects]
		if s.switchesTogether() || cutsOffAPI {
			return []Finding{{Severity: Error, Remedy: "Include those workers, or wait until they are NotReady",
				Message: fmt.Sprintf("this run skips %s, which must change together with %q",
					hostrange.Format(liveWorkers), s.Display())}}
		}
	}
	return nil
}

// addsImages reports whether the step gives a workload a new image.
func (s *StepChange) addsImages() bool {
	return slices.ContainsFunc(s.Changes, func(r ResourceChange) bool {
		return slices.ContainsFunc(r.Changes, func(c resource.Change) bool { return c.NewImage })
	})
}

func (s *StepChange) disconnects() bool {
	return slices.ContainsFunc(s.Changes,
		func(c ResourceChange) bool { return c.Resource == s.Disconnects && c.Action != Create })
}

// RepairsOf returns a plan that only repairs the given hosts, with the steps that need no drain and do not wait for
// other hosts. Unless the cluster file is known to work (fileProven), it also omits the changes that could harm these
// hosts. An omitted step that is unhealthy is reduced to starting its units as they are configured now, and waiting for
// health.
func (p *Plan) RepairsOf(hosts []string, fileProven bool) *Plan {
	excluded := map[StepID]bool{}
	for i := range p.Steps {
		s := &p.Steps[i]
		if slices.Contains(hosts, s.TargetHost()) {
			excluded[s.StepID] = !fileProven && len(s.Changes) > 0 && !s.onlyInstalls()
		} else { // on other hosts, only finished steps remain, because they satisfy prerequisites
			excluded[s.StepID] = s.HasWork() || len(s.Unknown)+len(s.Blocked) > 0
		}
	}

	postponed := func(s Step) bool { return excluded[s.StepID] || s.Drains() }
	noneOutOfService := func(string) bool { return false }
	repairs := p.Postpone(postponed, noneOutOfService)

	// Postpone has marked the omitted steps that are unhealthy as failed. Bring back those of the given hosts, reduced.
	reduced := map[StepID]Step{}
	for _, s := range p.Steps {
		if repairs.Failed[s.StepID] != nil && slices.Contains(hosts, s.TargetHost()) {
			s = s.onlyUnits()
			repairs.Steps = append(repairs.Steps, s)
			reduced[s.StepID] = s.Step
			delete(repairs.Failed, s.StepID)
		}
	}

	for i, s := range repairs.Graph {
		if r, ok := reduced[s.StepID]; ok {
			repairs.Graph[i] = r
		}
		// Unlink each drain from its uncordon. A postponed drain has no work, so its node would otherwise count as
		// drained by an earlier run.
		repairs.Graph[i].Until = StepID{}
	}
	return repairs
}

// onlyUnits returns a step that waits for no other, and only starts systemd units.
func (s *StepChange) onlyUnits() StepChange {
	c := *s
	started := map[resource.ID]bool{}
	c.Resources = lists.Filter(c.Resources, func(r resource.Resource) bool {
		unit, _ := r.(systemd.Unit)
		started[r.ID()] = unit.Active
		return unit.Active
	})
	c.Changes = lists.Filter(c.Changes, func(r ResourceChange) bool { return started[r.Resource] })
	c.Requires = nil
	c.Restores = nil
	return c
}

func (s *StepChange) onlyInstalls() bool { return s.Installs() && !s.Disturbs() && !s.Rolls() }

// RepairedHosts returns the hosts on which a plan from RepairsOf restarts a service that is down, or installs what is
// missing. In a rollback, any change may be the repair.
func (p *Plan) RepairedHosts(rollback bool) (hosts []string) {
	for _, s := range p.Steps {
		acts := s.Scope() == HostScope && len(s.Changes)+len(s.restarts()) > 0
		if acts && (rollback || s.Repairs() || s.onlyInstalls()) {
			hosts = lists.AppendNew(hosts, s.Host)
		}
	}
	return hosts
}
