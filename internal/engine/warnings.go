package engine

import (
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// reportWarnings emits an event for each warning in a plan that no earlier plan of the run had.
func (l Loop) reportWarnings(at *progress, p *plan.Plan) {
	if at.warned == nil {
		at.warned = map[plan.Warning]bool{}
	}
	for _, w := range p.Warnings() {
		if !at.warned[w] {
			at.warned[w] = true
			l.event(event.Event{Kind: event.Warning, Host: w.Host, Message: w.Message, Planned: true})
		}
	}
}
