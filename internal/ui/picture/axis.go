package picture

import (
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/engine/journal"
)

// tick is a labeled grid line on the time axis.
type tick struct{ X, Text string }

// tickSteps lists round intervals between ticks.
var tickSteps = []time.Duration{
	10 * time.Millisecond, 20 * time.Millisecond, 50 * time.Millisecond, 100 * time.Millisecond, 200 * time.Millisecond,
	500 * time.Millisecond,
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 20 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 20 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 6 * time.Hour, 12 * time.Hour, 24 * time.Hour,
}

// maxTicks is the number of ticks that fit on a narrow page.
const maxTicks = 8

// ticks returns at most maxTicks grid lines for a time axis of the given length, at the smallest round interval that
// fits.
func ticks(total time.Duration) []tick {
	step := tickSteps[len(tickSteps)-1]
	for _, s := range tickSteps {
		if total/s <= maxTicks {
			step = s
			break
		}
	}

	if total/step > maxTicks { // even the largest round interval is too small
		step = total / maxTicks
	}
	var all []tick
	for at := step; at < total; at += step {
		all = append(all, tick{X: percent(share(at, total)), Text: round(at)})
	}
	return all
}

// round formats a duration without trailing zero units: "2m" instead of "2m0s".
func round(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// share returns a duration as a fraction of the total duration, between 0 and 1.
func share(at, total time.Duration) float64 {
	return min(max(float64(at)/float64(max(total, 1)), 0), 1)
}

// mark is a labeled vertical line in the timeline chart, such as at an interrupt.
type mark struct {
	X, Class, Text string
	// Named is true if there is room to draw the label. Left is true if the label goes to the left of the vertical
	// line.
	Named, Left bool

	nearEnd bool // nearEnd is true if the vertical line is close to the label at the end of the time axis.
}

// markRoom is the fraction of the chart's width that the label of a vertical line needs on a narrow page.
const markRoom = 0.12

// marks returns a labeled vertical line for the start of each plan-and-apply pass and for each interrupt.
func marks(t *journal.Timeline, total time.Duration) []mark {
	var all []mark
	freeFrom := 0.0 // the leftmost position at which another label fits, as a fraction of the width
	add := func(at time.Duration, class, text string) {
		x := share(at, total)
		m := mark{X: percent(x), Class: class, Text: text}
		m.Left = x > 1-markRoom      // the label does not fit to the right of the line
		m.nearEnd = x > 1-2*markRoom // the label would overlap the one at the end of the axis
		labelStart := x
		if m.Left {
			labelStart -= markRoom
		}
		m.Named = labelStart >= freeFrom // draw the label only if it does not overlap the previous one
		if m.Named {
			freeFrom = labelStart + markRoom
		}
		all = append(all, m)
	}

	for i, at := range t.Rounds {
		add(at, "round", fmt.Sprintf("round %d", i+1))
	}

	for _, at := range t.Interrupts {
		add(at, "interrupt", "interrupted")
	}
	return all
}
