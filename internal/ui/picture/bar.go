package picture

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/ui"
)

// bar is the rectangle that represents a step or another timed activity in the timeline chart. Its position and width
// are percentages of the chart; the positions of its waits and retries are percentages of the bar.
type bar struct {
	X, Width string
	Y        int
	Class    string
	Tell     string
	Waits    []segment
	Retries  []sign
	Label    label
}

// segment is a horizontal section of a bar or line.
type segment struct{ X, Width, Class string }

// sign is a marker in the timeline chart for a single event, such as a retry or a lost connection.
type sign struct {
	X, Tell string
	Y       int
}

// The minimum visible width of a truncated label, in pixels. For a step on the critical path, the label only needs to
// show the step's number.
const (
	leastLabel  = 30
	leastNumber = 18
)

// drawBar returns the timeline bar for a step or another timed activity. The bar's label may extend to the start of the
// next bar on the same line, minus the pixels that another label takes.
func drawBar(s *journal.Span, total, next time.Duration, taken float64) bar {
	b := bar{X: percent(share(s.Begin, total)), Width: percent(share(s.Elapsed, total)), Class: "step",
		Tell: tooltip(s)}
	text := stepname.Display(s.Step)
	least := float64(leastLabel)
	switch {
	case s.Critical > 0:
		b.Class = "critical"
		text = fmt.Sprintf("%d · %s", s.Critical, text)
		least = leastNumber
	case s.Host == "", s.Step == connecting:
		b.Class = "phase"
	}

	switch s.State {
	case journal.Failed:
		b.Class += " failed"
		text += ": FAILED"
		if s.Step == connecting {
			text = "FAILED: " + cut(reason(s.Host, s.Error), maxReason)
		}
	case journal.Unfinished:
		b.Class += " unfinished"
		text += " (not finished)"
	}

	for _, w := range s.Waits {
		b.Waits = append(b.Waits, segment{X: percent(share(w.Begin-s.Begin, s.Elapsed)),
			Width: percent(share(w.Elapsed, s.Elapsed))})
	}

	for _, m := range s.Retries {
		b.Retries = append(b.Retries, sign{X: percent(share(m.At-s.Begin, s.Elapsed)),
			Tell: fmt.Sprintf("retried at %s: %s", ui.Seconds(m.At), m.Text)})
	}
	b.Label = place(text, least, share(s.Elapsed, total), share(next-s.End(), total), taken)
	return b
}

// pack distributes the timeline bars of one row over lanes (sub-rows) so that they do not overlap. Bars on the critical
// path, which are sequential, go into the first lane.
func pack(spans []*journal.Span) [][]*journal.Span {
	// Among bars that start this close together, the longest is placed first.
	const alike = 100 * time.Millisecond
	ordered := slices.SortedStableFunc(slices.Values(spans), func(a, b *journal.Span) int {
		if (a.Critical > 0) != (b.Critical > 0) {
			return cmp.Compare(b.Critical, a.Critical)
		}
		return cmp.Or(cmp.Compare(a.Begin/alike, b.Begin/alike), cmp.Compare(b.Elapsed, a.Elapsed))
	})

	// Give a bar of zero duration a minimal length, so that it still occupies space.
	end := func(s *journal.Span) time.Duration { return s.Begin + max(s.Elapsed, 1) }
	var lanes [][]*journal.Span
next:
	for _, s := range ordered {
		for i, lane := range lanes {
			at, _ := slices.BinarySearchFunc(lane, s, func(a, b *journal.Span) int {
				return cmp.Compare(a.Begin, b.Begin)
			})
			if (at == 0 || end(lane[at-1]) <= s.Begin) && (at == len(lane) || end(s) <= lane[at].Begin) {
				lanes[i] = slices.Insert(lane, at, s)
				continue next
			}
		}
		lanes = append(lanes, []*journal.Span{s})
	}
	return lanes
}
