package ui

import (
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// progressEvery is the interval between the progress lines of a log.
const progressEvery = 30 * time.Second

// progress counts the hosts of the running plan by outcome.
type progress struct {
	start, reported time.Time
	subjects        map[plan.StepID]string
	hosts           map[string]*hostProgress
}

type hostProgress struct {
	left            int // number of steps
	failed, skipped bool
	ended           time.Time
}

// newProgress counts the steps that a plan has for each host, except bookkeeping and steps without work.
func newProgress(p *plan.Plan, now time.Time) progress {
	g := progress{start: now, reported: now, subjects: map[plan.StepID]string{}, hosts: map[string]*hostProgress{}}
	for i := range p.Steps {
		s := &p.Steps[i]
		if host := s.Subject(); host != "" && s.HasWork() && !stepname.IsBookkeeping(s.Name) {
			g.subjects[s.StepID] = host
			if g.hosts[host] == nil {
				g.hosts[host] = &hostProgress{}
			}
			g.hosts[host].left++
		}
	}
	return g
}

// event records the end of a step in the progress of its host. It ignores all other events.
func (g *progress) event(v event.Event, now time.Time) {
	host, planned := g.subjects[stepOf(v)] // the host that the step is about, which may not be the one that runs it
	// CheckStep and TurnStep are not part of the plan, but their failure counts against the host.
	if v.Step == run.ProofStep || v.Step == run.TurnStep {
		host = v.Host
	}
	h := g.hosts[host]
	stepEnded := v.Kind == event.StepDone || v.Kind == event.StepFailed || v.Kind == event.StepSkipped
	if h == nil || !stepEnded {
		return
	}

	h.failed = h.failed || v.Kind == event.StepFailed
	h.skipped = h.skipped || v.Kind == event.StepSkipped
	h.ended = now
	if planned {
		h.left--
	}
}

// due returns a log line that counts the hosts by outcome and estimates the remaining time, at most once in every
// progressEvery. It returns "" in between, for a single host, and if no host is left.
func (g *progress) due(now time.Time) string {
	if len(g.hosts) < 2 || now.Sub(g.reported) < progressEvery {
		return ""
	}
	g.reported = now

	// Estimate the remaining time from the hosts that finished in the second half of the time so far. The first half
	// would give too slow a pace, because a run changes its first hosts one at a time.
	window := now.Sub(g.start) / 2
	var done, failed, skipped, pending, doneInWindow int
	for _, h := range g.hosts {
		switch {
		case h.failed:
			failed++
		case h.left > 0:
			pending++
		case h.skipped:
			skipped++
		default:
			done++
			if now.Sub(h.ended) <= window {
				doneInWindow++
			}
		}
	}

	if pending == 0 {
		return ""
	}
	line := fmt.Sprintf("%d of %d hosts done, %d failed, %d skipped, %d left",
		done, len(g.hosts), failed, skipped, pending)
	tenthIsDone := 10*done >= len(g.hosts)
	if doneInWindow > 0 && tenthIsDone {
		remaining := (window / time.Duration(doneInWindow) * time.Duration(pending)).Round(time.Minute)
		line += fmt.Sprintf("; about %s remaining", words.Count(max(1, int(remaining.Minutes())), "minute"))
	}
	return line
}
