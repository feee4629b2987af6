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

// drawBar returns the timeline bar for a step or another timed activity, in a chart that spans total. The bar's label
// may extend to nextBegin, the start of the next bar on the same line, minus the takenPixels of another label.
func drawBar(s *journal.Span, total, nextBegin time.Duration, takenPixels float64) bar {
	b := bar{X: percent(share(s.Begin, total)), Width: percent(share(s.Elapsed, total)), Class: "step",
		Tell: tooltip(s)}
	text := stepname.Display(s.Step)
	minLabelWidth := float64(leastLabel)
	switch {
	case s.Critical > 0: // the step is on the critical path, and s.Critical is its position there
		b.Class = "critical"
		text = fmt.Sprintf("%d · %s", s.Critical, text)
		minLabelWidth = leastNumber // a truncated label needs to show only that position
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

	for _, wait := range s.Waits {
		b.Waits = append(b.Waits, segment{X: percent(share(wait.Begin-s.Begin, s.Elapsed)),
			Width: percent(share(wait.Elapsed, s.Elapsed))})
	}

	for _, retry := range s.Retries {
		b.Retries = append(b.Retries, sign{X: percent(share(retry.At-s.Begin, s.Elapsed)),
			Tell: fmt.Sprintf("retried at %s: %s", ui.Seconds(retry.At), retry.Text)})
	}

	barWidth := share(s.Elapsed, total)
	gapAfterBar := share(nextBegin-s.End(), total)
	b.Label = place(text, minLabelWidth, barWidth, gapAfterBar, takenPixels)
	return b
}

// pack distributes the timeline bars of one row over lanes (sub-rows) so that they do not overlap. Bars on the critical
// path, which are sequential, go into the first lane.
func pack(spans []*journal.Span) [][]*journal.Span {
	// Among bars that start this close together, the longest is placed first.
	const startTolerance = 100 * time.Millisecond
	// Place the bars on the critical path first, and the others by their start.
	ordered := slices.SortedStableFunc(slices.Values(spans), func(a, b *journal.Span) int {
		if (a.Critical > 0) != (b.Critical > 0) { // Critical is zero for a bar that is not on the critical path
			return cmp.Compare(b.Critical, a.Critical)
		}
		return cmp.Or(cmp.Compare(a.Begin/startTolerance, b.Begin/startTolerance), cmp.Compare(b.Elapsed, a.Elapsed))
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
			clearsPrevious := at == 0 || end(lane[at-1]) <= s.Begin
			clearsNext := at == len(lane) || end(s) <= lane[at].Begin
			if clearsPrevious && clearsNext {
				lanes[i] = slices.Insert(lane, at, s)
				continue next
			}
		}
		lanes = append(lanes, []*journal.Span{s})
	}
	return lanes
}
