package picture

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/ui"
)

// thin is the chart section for hosts that are drawn as a single line each.
type thin struct {
	Y          int
	Name, Tell string
	Rows       []thinRow
}

type thinRow struct {
	Y        int
	Tell     string
	Segments []segment
}

// Heights in pixels for hosts drawn as thin lines: of one line, of the distance between lines, and of the heading.
const (
	thinHeight = 4
	thinPitch  = 5
	thinHead   = 28
)

// maxThin limits the number of hosts drawn as thin lines, and so the file size: 2,000 lines take about a megabyte.
const maxThin = 2000

// drawThin draws one thin line per host from the given y coordinate down, and returns the y coordinate below the last
// line. It records the vertical center of each step on the critical path in linkY.
func drawThin(hosts []*journal.HostTimeline, total time.Duration, y int, linkY map[*journal.Span]int) (*thin, int) {
	section := &thin{Y: y, Name: fmt.Sprintf("%d more", len(hosts))}
	var ends []time.Duration
	order := "slowest first"
	for _, h := range hosts {
		ends = append(ends, ended(h))
		if failed(h) > 0 {
			order = "failed hosts first, then the slowest"
		}
	}

	slices.Sort(ends)
	section.Tell = fmt.Sprintf("one line per host, %s; half of them finished by %s", order,
		ui.Seconds(ends[len(ends)/2]))
	if more := len(hosts) - maxThin; more > 0 {
		hosts = hosts[:maxThin]
		section.Tell += fmt.Sprintf("; the %d that finished first are omitted", more)
	}

	y += thinHead
	for _, h := range hosts {
		section.Rows = append(section.Rows, thinRow{Y: y, Tell: hostTooltip(h), Segments: segments(h, total)})
		for _, s := range h.Steps {
			if s.Critical > 0 {
				linkY[s] = y + thinHeight/2
			}
		}
		y += thinPitch
	}
	return section, y + rowGap
}

// smallest is the shortest visible part of a host's line, as a fraction of the chart's width.
const smallest = 0.001

// segments returns the layers of a host's line, from bottom to top: waiting and connecting in a light color, work, the
// critical path, and failures.
func segments(h *journal.HostTimeline, total time.Duration) []segment {
	var light, work, critical, failing []journal.Pause
	for _, s := range slices.Concat(h.Connecting, h.Steps) {
		whole := journal.Pause{Begin: s.Begin, Elapsed: s.Elapsed}
		light = append(light, whole)
		if s.Critical > 0 {
			critical = append(critical, whole)
		}
		if s.State == journal.Failed {
			failing = append(failing, whole)
		}
	}

	// Work is the time between a step's waits. An empty wait at the step's end closes the last period of work.
	for _, s := range h.Steps {
		workStart := s.Begin
		for _, w := range slices.Concat(s.Waits, []journal.Pause{{Begin: s.End()}}) {
			if w.Begin > workStart {
				work = append(work, journal.Pause{Begin: workStart, Elapsed: w.Begin - workStart})
			}
			workStart = w.Begin + w.Elapsed
		}
	}

	var all []segment
	for _, layer := range []struct {
		class string
		times []journal.Pause
	}{{"light", light}, {"work", work}, {"critical", critical}, {"failed", failing}} {
		for _, period := range union(layer.times, total) {
			from := period[0] // as a fraction of total
			to := period[1]
			width := max(to-from, 2*smallest) // keep a short period visible
			all = append(all, segment{X: percent(from), Width: percent(width), Class: layer.class})
		}
	}
	return all
}

// union merges overlapping time periods, and returns the start and end of each as fractions of the total duration. It
// closes gaps that are too small to see.
func union(times []journal.Pause, total time.Duration) [][2]float64 {
	slices.SortStableFunc(times, func(a, b journal.Pause) int { return cmp.Compare(a.Begin, b.Begin) })
	var merged [][2]float64
	for _, period := range times {
		from := share(period.Begin, total)
		to := share(period.Begin+period.Elapsed, total)
		if n := len(merged); n > 0 && from-merged[n-1][1] < smallest {
			merged[n-1][1] = max(merged[n-1][1], to)
			continue
		}
		merged = append(merged, [2]float64{from, to})
	}
	return merged
}
