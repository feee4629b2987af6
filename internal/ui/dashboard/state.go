package dashboard

import (
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation/overview"
)

// tone is a class in the style sheet, which gives it a color and an icon.
type tone string

const (
	neutral tone = "neutral" // makes no claim about health
	good    tone = "good"
	busy    tone = "busy"
	warning tone = "warning"
	unknown tone = "unknown"
	bad     tone = "bad"
)

// worst returns the tone that needs the most attention.
func worst(a, b tone) tone {
	order := []tone{neutral, good, busy, warning, unknown, bad}
	if slices.Index(order, b) > slices.Index(order, a) {
		return b
	}
	return a
}

// Word returns the tone of a host or a component as text, for readers who do not see colors or icons.
func (t tone) Word() string {
	switch t {
	case good:
		return "healthy"
	case bad:
		return "unhealthy"
	case neutral:
		return "no findings"
	}
	return string(t)
}

func healthTone(h status.Health) tone {
	switch h {
	case status.Healthy:
		return good
	case status.Unhealthy:
		return bad
	}
	return unknown
}

func findingTone(f plan.Finding) tone {
	switch f.Severity {
	case plan.Error:
		return bad
	case plan.Warning:
		return warning
	}
	return neutral
}

// state is a named thing with its health.
type state struct {
	Name string
	Tone tone
	// Detail is a version or a role, and Why explains a tone other than good.
	Detail, Why string
}

func stateOf(name string, r status.Result, detail string) state {
	return state{Name: name, Tone: healthTone(r.State), Detail: detail, Why: r.Why}
}

// section tells how far a part of the page can be trusted. The style sheet removes all signs of health from a stale
// part.
type section struct {
	// Empty is true if the source has never been read.
	Empty, Stale bool
	Failure      string
	// Read is the time of the last good reading, or zero if it is not shown.
	Read time.Time
}

func sectionOf(f overview.Freshness, now time.Time) section {
	return section{Empty: f.Time.IsZero(), Stale: !f.Current(now), Failure: f.Failure, Read: f.Time}
}

// liveSection is like sectionOf for a source that is read every few seconds. It omits the time of a current reading, so
// that the part is sent again only if its content changes.
func liveSection(f overview.Freshness, now time.Time) section {
	s := sectionOf(f, now)
	if !s.Stale {
		s.Read = time.Time{}
	}
	return s
}
