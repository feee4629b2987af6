package run

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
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
	for _, p := range probes {
		why := unhealthy[p.ID().String()]
		if !why.Failed() {
			delete(s.failingSince, p.ID())
			continue
		}

		if _, failing := s.failingSince[p.ID()]; !failing {
			s.failingSince[p.ID()] = now
		}
		x := p.Escalation(why)
		allowed := x.Fix != nil && !s.applied[x.Fix.ID()] && (x.Routine || s.change.Announces(x.Fix.ID()))
		if due == nil && allowed && now.Sub(s.failingSince[p.ID()]) >= x.After {
			due = p
		}
	}
	return due
}

// tried records an attempt to fix a probe. A fix that changed nothing is due again after its delay.
func (s *escalator) tried(p resource.Probe, fix resource.Resource, changed bool, now time.Time) {
	s.failingSince[p.ID()] = now
	s.applied[fix.ID()] = changed
}

// escalate applies the fix for a failing probe, and reports whether the fix changed the host.
//
// A restart waits for its turn in the step's group and for the admission of its outages. The turn ends with the
// restart, not with the step: of three hung etcd members, the first becomes healthy only after the second restarts.
func (e *execution) escalate(ctx context.Context, h Host, n *task, p resource.Probe, x resource.Escalation,
	repeated bool,
) (changed bool, err error) {
	if !x.Routine {
		if g := e.groups[n.Group]; g != nil {
			select {
			case g.restarts <- struct{}{}:
				defer func() { <-g.restarts }()
			case <-e.o.Interrupt:
				return false, errInterrupted
			case <-ctx.Done():
				return false, ctx.Err()
			}
		}

		if err := e.admit(ctx, n, n.change.OutagesOf(x)); err != nil {
			return false, err
		}
		// The service may have recovered during those waits.
		if unhealthy, err := h.Check(ctx, []resource.Probe{p}); err != nil || len(unhealthy) == 0 {
			return false, err
		}

		if !repeated {
			e.event(event.Event{Kind: event.StepWaiting, Host: n.Host, Step: n.Name,
				Message: p.ID().String() + " is still unhealthy: " + x.Action})
		}
	}

	progress := e.progress(n)
	err = h.Apply(ctx, plan.Step{StepID: n.StepID, Resources: []resource.Resource{x.Fix}}, func(v agent.Progress) {
		changed = changed || (v.Phase == agent.End && v.Changed)
		progress(v)
	})
	return changed, err
}
