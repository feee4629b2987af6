package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// Escalation describes what happens if one of a step's probes keeps failing. It has either an action or advice.
type Escalation struct {
	Probe resource.ID `json:"probe"`
	// Action describes the repair that apply makes once the probe has failed for AfterSeconds.
	Action       string `json:"action,omitempty"`
	AfterSeconds int    `json:"afterSeconds,omitempty"`
	// Disturbs is set if the action restarts a service, which apply does only if the plan announced it.
	Disturbs bool `json:"disturbs,omitempty"`
	// Advice tells the user what to do, because apply cannot repair the fault.
	Advice string `json:"advice,omitempty"`
	// Fix identifies the resource that performs the action.
	Fix resource.ID `json:"-"`
	// service identifies the unit or manifest whose process the action restarts.
	service resource.ID
}

func (e Escalation) String() string {
	if e.Action == "" {
		return e.Advice
	}
	return fmt.Sprintf("if it is still unhealthy after %s: %s", time.Duration(e.AfterSeconds)*time.Second, e.Action)
}

// escalations returns what happens if a step's probes keep failing: a fix that apply tries, such as a restart, or else
// advice for the user. Routine fixes, which disrupt nothing, are listed even if their probes pass now. Advice is
// omitted if the step has changes, which may repair the fault.
func (s *StepChange) escalations() []Escalation {
	if !s.HasWork() {
		return nil
	}

	var list []Escalation
	for _, probe := range s.Probes() {
		failure := s.failure(probe)
		offered := probe.Escalation(failure)
		if offered.Routine && offered.Action == "" && len(s.Changes) > 0 {
			// The changes may end this failure, and the fix for a service that is slow to start can then follow.
			offered = probe.Escalation(condition.Condition{})
		}

		planned := Escalation{Probe: probe.ID()}
		onlyAdvice := offered.Action == "" && offered.Advice != ""
		switch {
		case onlyAdvice && failure.Failed() && len(s.Changes) == 0:
			planned.Advice = offered.Advice
		case offered.Fix == nil, offered.Action == "": // apply has no fix to announce
			continue
		case offered.Routine && (failure.Failed() || len(s.Changes) > 0),
			failure.Failed() && !s.starts(offered.Restarts):
			// A routine fix may follow any work. A restart is announced only for a failing service that the step's
			// changes do not start anyway.
			planned.Action = offered.Action
			planned.AfterSeconds = int(offered.After.Seconds())
			planned.Disturbs = !offered.Routine
			planned.Fix = offered.Fix.ID()
			planned.service = offered.Restarts
		default:
			continue
		}

		// Several probes of one service share their escalation.
		same := func(other Escalation) bool { return other.Fix == planned.Fix && other.Advice == planned.Advice }
		if !slices.ContainsFunc(list, same) {
			list = append(list, planned)
		}
	}
	return list
}

// dropRestartsOfNewServices removes from the steps of a host the escalations that restart a service which the plan
// creates. Its probes failed only because it is not installed yet.
func dropRestartsOfNewServices(steps []StepChange) {
	restartsNewService := func(e Escalation) bool {
		return e.Disturbs && slices.ContainsFunc(steps, func(s StepChange) bool { return s.creates(e.service) })
	}
	for i := range steps {
		steps[i].Escalations = slices.DeleteFunc(steps[i].Escalations, restartsNewService)
	}
}

// creates reports whether the step creates a resource.
func (s *StepChange) creates(id resource.ID) bool {
	return slices.ContainsFunc(s.Changes, func(r ResourceChange) bool { return r.Resource == id && r.Action == Create })
}

// failure returns the reason why a probe failed during planning, or no fault if it passed.
func (s *StepChange) failure(p resource.Probe) condition.Condition {
	for _, r := range s.Unhealthy {
		if r.Resource == p.ID() {
			return r.failure
		}
	}
	return condition.Condition{}
}

// starts reports whether the step's changes start or restart the process that a unit or manifest defines.
func (s *StepChange) starts(id resource.ID) bool {
	return slices.ContainsFunc(s.Changes, func(r ResourceChange) bool {
		activates := slices.ContainsFunc(r.Changes, func(c resource.Change) bool { return c.Action == resource.Start })
		return r.Resource == id && (r.Action == Create || r.disturbs() || activates)
	})
}

// Announces reports whether the plan shows that the step may apply a fix.
func (s *StepChange) Announces(fix resource.ID) bool {
	return slices.ContainsFunc(s.Escalations, func(e Escalation) bool { return e.Fix == fix })
}

// restarts returns the escalations that restart a service.
func (s *StepChange) restarts() []Escalation {
	return slices.DeleteFunc(slices.Clone(s.Escalations), func(e Escalation) bool { return !e.Disturbs })
}

// OutagesOf returns the service replicas, such as etcd members, that an escalation stops.
func (s *StepChange) OutagesOf(x resource.Escalation) []Outage {
	return slices.DeleteFunc(s.AllOutages(), func(o Outage) bool {
		return len(o.Causes) > 0 && !slices.Contains(o.Causes, x.Restarts)
	})
}

// Planned returns the step as it may be applied, so that it does nothing risky that the plan did not show. Resources
// that restart or prune are dropped unless the plan changes them, and those that find objects to delete are limited to
// the planned deletions.
func (s *StepChange) Planned() Step {
	step := s.Step
	step.Resources = slices.DeleteFunc(slices.Clone(step.Resources), func(r resource.Resource) bool {
		return kinds.TraitsOf(r.ID()).Risk.PlannedOnly() && !s.changes(r.ID())
	})
	for i, r := range step.Resources {
		if bounded, ok := r.(resource.Bounded); ok {
			var planned []resource.Change
			for _, c := range s.Changes {
				if c.Resource == r.ID() {
					planned = c.Changes
				}
			}
			step.Resources[i] = bounded.Bound(planned)
		}
	}
	return step
}

// Withhold removes from a later plan the disruptive escalations that the user did not see in the original plan.
func (a Announcement) Withhold(later *Plan) {
	for i := range later.Steps {
		s := &later.Steps[i]
		s.Escalations = slices.DeleteFunc(s.Escalations, func(e Escalation) bool {
			return e.Disturbs && !a.targets[target{host: s.Host, id: e.Fix}]
		})
	}
}
