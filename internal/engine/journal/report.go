package journal

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
)

// Report summarizes the events of a run.
type Report struct {
	Started time.Time     `json:"started"`
	Elapsed time.Duration `json:"elapsed"`
	What    string        `json:"what"`
	// Outcome is "done", "failed", "interrupted", "declined" (the user did not confirm the plan) or "unfinished" (the
	// journal has no final event).
	Outcome string `json:"outcome"`
	Error   string `json:"error,omitempty"`
	Rounds  int    `json:"rounds"`
	Hosts   int    `json:"hosts"`
	Done    int    `json:"done"`
	Failed  int    `json:"failed"`
	Skipped int    `json:"skipped"`
	// Failures holds the events of the hosts and steps that failed.
	Failures []event.Event `json:"failures,omitempty"`
	// Critical is the critical path: the chain of steps that determined the length of each plan-and-apply round, in
	// order, plus the time between rounds and at both ends of the run.
	Critical []Spent `json:"critical,omitempty"`
	// Slowest lists the resources that took longest, slowest first.
	Slowest []Spent `json:"slowest,omitempty"`
}

// IsOn reports whether the run was on the named cluster. A run's description ends with that name.
func (r Report) IsOn(cluster string) bool { return strings.HasSuffix(r.What, " "+cluster) }

// Spent records the time taken by a phase, a step or a resource.
type Spent struct {
	Host     string `json:"host,omitempty"`
	Step     string `json:"step"`
	Resource string `json:"resource,omitempty"`
	// About has the same meaning as in an event.
	About stepname.About `json:"about,omitzero"`
	// Begin is the start time, as an offset from the start of the run.
	Begin time.Duration `json:"begin"`
	// Elapsed is the time that the phase, step or resource took.
	Elapsed time.Duration `json:"elapsed"`
	// Resources lists the resources of a step, slowest first.
	Resources []Spent `json:"resources,omitempty"`
}

// Row returns the name of the timeline's row that holds the step, or "" for a phase.
func (s Spent) Row() string { return s.About.Row(s.Host) }

// maxSlowest bounds the list of slowest resources.
const maxSlowest = 10

// MakeReport summarizes the events of a run.
func MakeReport(events []event.Event) Report { return MakeTimeline(events).Report() }

// Report returns a summary of the timeline.
func (t *Timeline) Report() Report {
	r := Report{Started: t.Started, Elapsed: t.Elapsed, What: t.What, Outcome: t.Outcome, Error: t.Error,
		Rounds: len(t.Rounds), Failures: t.Failures}
	for _, h := range t.Hosts {
		if h.Connected {
			r.Hosts++
		}
		r.Skipped += len(h.Skipped)

		for _, s := range h.Steps {
			switch s.State {
			case Done:
				r.Done++
			case Failed:
				r.Failed++
			}
			r.Slowest = append(r.Slowest, s.Resources...)
		}
	}

	for _, s := range t.Critical {
		spent := s.Spent
		spent.Resources = slices.SortedStableFunc(slices.Values(s.Resources), bySpent)
		r.Critical = append(r.Critical, spent)
	}

	slices.SortStableFunc(r.Slowest, bySpent)
	r.Slowest = r.Slowest[:min(len(r.Slowest), maxSlowest)]
	return r
}

func bySpent(a, b Spent) int { return cmp.Compare(b.Elapsed, a.Elapsed) }
