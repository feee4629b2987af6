package picture

import (
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/ui"
)

// Vertical dimensions in pixels.
const (
	barHeight  = 15
	laneHeight = 19 // laneHeight is the distance from the top of one bar to the top of the bar below.
	rowGap     = 8  // rowGap is the vertical space between the rows of two hosts.
)

// nameLength is the maximum number of characters shown of a host name, and nameMargin is the space around it in pixels.
const (
	nameLength = 16
	nameMargin = 16
)

// chart holds the data for the SVG timeline.
type chart struct {
	Height int
	// NameWidth is the width of the column of row names, in pixels.
	NameWidth int
	Ticks     []tick
	Marks     []mark
	End       string
	// EndNamed is true if there is room for the label at the end of the time axis.
	EndNamed bool
	Rows     []row
	Thin     *thin
	Links    []link
}

// row holds the timeline bars of one host, or of the run as a whole.
type row struct {
	Y, NameY          int
	Name, Class, Tell string
	Bars              []bar
	Idle              []idle
	Lost              []sign
}

// idle is the drawing of a period in which a host ran no step.
type idle struct {
	X1, X2, Tell string
	Y            int
	Label        label
}

// link is a segment of the line that connects the critical path.
type link struct {
	X1, X2 string
	Y1, Y2 int
}

// draw lays out the timeline chart: a row for the run as a whole, a row or a thin line for each host, and the line that
// connects the critical path.
func draw(t *journal.Timeline) chart {
	total := max(t.Elapsed, time.Millisecond)
	c := chart{Ticks: ticks(total), Marks: marks(t, total), End: ui.Seconds(t.Elapsed)}
	// Label the end of the time axis, unless the label of a mark is in the way.
	c.EndNamed = !slices.ContainsFunc(c.Marks, func(m mark) bool { return m.Named && m.nearEnd })
	fullHosts, thinHosts := fold(t)

	// linkY holds the height at which the line of the critical path meets each of its bars.
	linkY := map[*journal.Span]int{}
	y := rowGap
	longestName := len("the run")
	add := func(r row, height int) {
		longestName = max(longestName, len([]rune(r.Name)))
		c.Rows = append(c.Rows, r)
		y += height + rowGap
	}

	runRow := row{Y: y, Name: "the run", Tell: "phases that belong to no host"}
	var noIdlePeriods []journal.Idle
	add(drawRow(runRow, slices.Concat(t.Phases, locks(t)), noIdlePeriods, total, linkY))
	for _, h := range fullHosts {
		add(drawHost(h, total, y, linkY))
	}

	if len(thinHosts) > 0 {
		c.Thin, y = drawThin(thinHosts, total, y, linkY)
	}
	c.Height = y
	const charWidth = 7.2 // pixels
	c.NameWidth = int(nameMargin + charWidth*float64(longestName))
	c.Links = links(t.Critical, total, linkY)
	return c
}

// drawRow adds bars to a row of the timeline chart, and returns the row and its height. Idle periods share the row's
// top line with bars. It adds the bars on the critical path to linkY.
func drawRow(r row, spans []*journal.Span, idle []journal.Idle, total time.Duration,
	linkY map[*journal.Span]int) (row, int) {
	const nameBaseline = 11 // pixels below the top of the row
	r.NameY = r.Y + nameBaseline
	lanes := pack(spans)
	for i, lane := range lanes {
		for j, s := range lane {
			nextBegin := total
			if j+1 < len(lane) {
				nextBegin = lane[j+1].Begin
			}
			// If an idle period follows a bar on the top line, its label takes space from the bar's label.
			takenPixels := 0.0
			for _, period := range idle {
				if i == 0 && period.Begin == s.End() {
					takenPixels = textWidth(waitedFor(period))
				}
			}

			b := drawBar(s, total, nextBegin, takenPixels)
			b.Y = r.Y + i*laneHeight
			r.Bars = append(r.Bars, b)
			if s.Critical > 0 {
				linkY[s] = b.Y + barHeight + 1 // below the labels
			}
		}
	}
	return r, max(1, len(lanes)) * laneHeight
}

// drawHost returns a host's row in the timeline chart, and the row's height. The row starts at y. It adds the bars
// on the critical path to linkY.
func drawHost(h *journal.HostTimeline, total time.Duration, y int, linkY map[*journal.Span]int) (row, int) {
	r := row{Y: y, Name: shorten(h.Name, nameLength), Tell: hostTooltip(h)}
	if failed(h) > 0 {
		r.Class = "failed"
	}

	for _, period := range h.Idle {
		why := waitedFor(period)
		// The label is shown only on a page that is wide enough for it to fit into the period.
		minChartWidth := requiredWidth(textWidth(why), share(period.Elapsed, total))
		r.Idle = append(r.Idle, idle{
			X1: percent(share(period.Begin, total)), X2: percent(share(period.Begin+period.Elapsed, total)),
			Y: y + barHeight/2,
			Tell: fmt.Sprintf("%s was idle: %s\n%s %s", h.Name, span(period.Begin, period.Elapsed),
				stepname.Display(period.Next.Step), why),
			Label: label{Text: why, Class: widthClass(minChartWidth)},
		})
	}

	for _, at := range h.Lost {
		r.Lost = append(r.Lost, sign{X: percent(share(at, total)), Y: y,
			Tell: fmt.Sprintf("%s: the connection was lost at %s", h.Name, ui.Seconds(at))})
	}
	return drawRow(r, slices.Concat(h.Connecting, h.Steps), h.Idle, total, linkY)
}

// links returns the line segments that connect the bars of the critical path in the timeline chart. linkY holds the
// height at which the line meets each bar that is drawn.
func links(critical []*journal.Span, total time.Duration, linkY map[*journal.Span]int) []link {
	var all []link
	var previous *journal.Span
	for _, s := range critical {
		y, drawn := linkY[s]
		if !drawn {
			continue
		}

		if previous != nil {
			from := percent(share(previous.End(), total))
			to := percent(share(s.Begin, total))
			if from != to {
				all = append(all, link{X1: from, X2: to, Y1: linkY[previous], Y2: linkY[previous]}) // horizontal
			}
			if linkY[previous] != y {
				all = append(all, link{X1: to, X2: to, Y1: linkY[previous], Y2: y}) // vertical
			}
		}
		previous = s
	}
	return all
}

// locks returns a timeline entry for each period spent waiting for another run's lock.
func locks(t *journal.Timeline) []*journal.Span {
	var all []*journal.Span
	for _, w := range t.Locks {
		all = append(all, &journal.Span{Spent: journal.Spent{Step: "waiting for another run", Begin: w.Begin,
			Elapsed: w.Elapsed}, State: journal.Done, Waits: []journal.Pause{w}})
	}
	return all
}
