package run

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// escalator decides when the escalations of a step's probes are due.
type escalator struct {
	change *plan.StepChange
	// failingSince holds, for each failing probe, the time at which it began to fail or its fix was last tried.
	failingSince map[resource.ID]time.Time
	// applied holds, for each fix that was tried, whether it changed the host.
	applied map[resource.ID]bool
}

func newEscalator(change *plan.StepChange) *escalator {
	return &escalator{change: change, failingSince: map[resource.ID]time.Time{}, applied: map[resource.ID]bool{}}
}

// due records the latest probe results, and returns a probe whose escalation is due, or nil.
func (s *escalator) due(probes []resource.Probe, unhealthy condition.Set, now time.Time) resource.Probe {
	var due resource.Probe
	for _, probe := range probes {
		result := unhealthy[probe.ID().String()]
		if !result.Failed() {
			delete(s.failingSince, probe.ID())
			continue
		}

		if _, failing := s.failingSince[probe.ID()]; !failing {
			s.failingSince[probe.ID()] = now
		}
		escalation := probe.Escalation(result)
		// A fix changes the host at most once, and a disruptive one only if the plan announced it.
		allowed := escalation.Fix != nil && !s.applied[escalation.Fix.ID()] &&
			(escalation.Routine || s.change.Announces(escalation.Fix.ID()))
		if due == nil && allowed && now.Sub(s.failingSince[probe.ID()]) >= escalation.After {
			due = probe
		}
	}
	return due
}

// tried records an attempt to fix a probe. A fix that changed nothing is due again after its delay.
func (s *escalator) tried(p resource.Probe, fix resource.Resource, changed bool, now time.Time) {
	s.failingSince[p.ID()] = now
	s.applied[fix.ID()] = changed
}

// escalate applies the fix for a failing probe, and reports whether the fix changed the host. The argument
// repeated is true if the fix was tried before, and is therefore not announced again.
//
// A restart waits for its turn in the step's group and for the admission of its outages. The turn ends with the
// restart, not with the step: of three hung etcd members, the first becomes healthy only after the second restarts.
func (e *execution) escalate(ctx context.Context, h Host, step *task, probe resource.Probe,
	escalation resource.Escalation, repeated bool,
) (changed bool, err error) {
	if !escalation.Routine {
		if g := e.groups[step.Group]; g != nil {
			select {
			case g.restarts <- struct{}{}:
				defer func() { <-g.restarts }()
			case <-e.o.Interrupt:
				return false, errInterrupted
			case <-ctx.Done():
				return false, ctx.Err()
			}
		}

		if err := e.admit(ctx, step, step.change.OutagesOf(escalation)); err != nil {
			return false, err
		}
		// The service may have recovered during those waits.
		if unhealthy, err := h.Check(ctx, []resource.Probe{probe}); err != nil || len(unhealthy) == 0 {
			return false, err
		}

		if !repeated {
			e.event(event.Event{Kind: event.StepWaiting, Host: step.Host, Step: step.Name,
				Message: kinds.Display(probe.ID()) + " is still unhealthy: " + escalation.Action})
		}
	}

	progress := e.progress(step)
	err = h.Apply(ctx, plan.Step{StepID: step.StepID, Resources: []resource.Resource{escalation.Fix}},
		func(v agent.Progress) {
			changed = changed || (v.Phase == agent.End && v.Changed)
			progress(v)
		})
	return changed, err
}
