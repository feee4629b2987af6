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
// line. It also records the vertical positions of steps on the critical path.
func drawThin(hosts []*journal.HostTimeline, total time.Duration, y int, middle map[*journal.Span]int) (*thin, int) {
	t := &thin{Y: y, Name: fmt.Sprintf("%d more", len(hosts))}
	var ends []time.Duration
	order := "slowest first"
	for _, h := range hosts {
		ends = append(ends, ended(h))
		if failed(h) > 0 {
			order = "failed hosts first, then the slowest"
		}
	}

	slices.Sort(ends)
	t.Tell = fmt.Sprintf("one line per host, %s; half of them finished by %s", order, ui.Seconds(ends[len(ends)/2]))
	if more := len(hosts) - maxThin; more > 0 {
		hosts = hosts[:maxThin]
		t.Tell += fmt.Sprintf("; the %d that finished first are omitted", more)
	}

	y += thinHead
	for _, h := range hosts {
		t.Rows = append(t.Rows, thinRow{Y: y, Tell: hostTooltip(h), Segments: segments(h, total)})
		for _, s := range h.Steps {
			if s.Critical > 0 {
				middle[s] = y + thinHeight/2
			}
		}
		y += thinPitch
	}
	return t, y + rowGap
}

// smallest is the shortest visible part of a host's line, as a fraction of the chart's width.
const smallest = 0.001

// segments returns the layers of a host's line, from bottom to top: waiting and connecting in a light color, work, the
// critical path, and failures.
func segments(h *journal.HostTimeline, total time.Duration) []segment {
	var light, work, critical, bad []journal.Pause
	for _, s := range slices.Concat(h.Connecting, h.Steps) {
		whole := journal.Pause{Begin: s.Begin, Elapsed: s.Elapsed}
		light = append(light, whole)
		if s.Critical > 0 {
			critical = append(critical, whole)
		}
		if s.State == journal.Failed {
			bad = append(bad, whole)
		}
	}

	for _, s := range h.Steps {
		at := s.Begin
		for _, w := range slices.Concat(s.Waits, []journal.Pause{{Begin: s.End()}}) {
			if w.Begin > at {
				work = append(work, journal.Pause{Begin: at, Elapsed: w.Begin - at})
			}
			at = w.Begin + w.Elapsed
		}
	}

	var all []segment
	for _, layer := range []struct {
		class string
		times []journal.Pause
	}{{"light", light}, {"work", work}, {"critical", critical}, {"failed", bad}} {
		for _, p := range union(layer.times, total) {
			all = append(all, segment{percent(p[0]), percent(max(p[1]-p[0], 2*smallest)), layer.class})
		}
	}
	return all
}

// union merges overlapping time periods, and returns them as fractions of the total duration. It closes gaps that are
// too small to see.
func union(times []journal.Pause, total time.Duration) [][2]float64 {
	slices.SortStableFunc(times, func(a, b journal.Pause) int { return cmp.Compare(a.Begin, b.Begin) })
	var all [][2]float64
	for _, w := range times {
		from := share(w.Begin, total)
		to := share(w.Begin+w.Elapsed, total)
		if n := len(all); n > 0 && from-all[n-1][1] < smallest {
			all[n-1][1] = max(all[n-1][1], to)
			continue
		}
		all = append(all, [2]float64{from, to})
	}
	return all
}
