package ui

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
)

// hostState classifies a host for the live progress display.
type hostState int

const (
	failing     hostState = iota // One of the host's steps failed.
	unreachable                  // The host cannot be reached.
	working                      // The host is running a step, or has only just ended one.
	connecting                   // A connection to the host is being opened.
	waiting                      // The host has steps left that cannot start yet.
	leftOut                      // The host's remaining steps were skipped.
	finished                     // All of the host's steps are done.
	unused                       // The host has had nothing to do so far.
)

// workingGrace is how long a host is still shown as working after a step ends, because its next step is reported
// slightly later.
const workingGrace = 300 * time.Millisecond

// state classifies a host for the live progress display. If several states apply, the most urgent one wins.
func (b *board) state(h *boardHost, now time.Time) hostState {
	switch {
	case len(h.failures) > 0:
		return failing
	case h.unreachable != "":
		return unreachable
	case len(h.running) > 0:
		return working
	case h.connecting != "":
		return connecting
	case h.wait != nil:
		return waiting
	case h.skipped != "":
		return leftOut
	// The host has just ended a step, and the run has steps left. Its next step may be reported in a moment.
	case h.done > 0 && b.done+b.failed+b.skipped < b.total && now.Sub(h.since) < workingGrace:
		return working
	case h.done > 0:
		return finished
	}
	return unused
}

// rows renders the live progress display, which is shorter and narrower than the terminal. The display has one row per
// host if all hosts fit. Otherwise it counts the hosts by state and lists the most relevant ones. The first row is left
// empty for the cursor.
func (b *board) rows(now time.Time, width, height int) []Row {
	if b.what == "" || b.over { // the run has not started, or has ended
		return nil
	}
	// Leave the last row and column free, so that the terminal neither scrolls nor wraps.
	room := max(1, height-1)
	width = max(1, width-1)
	head := Row{Text: Cut(b.head(now), width)}
	if room < 3 { // no row would remain after the empty row and the headline
		return []Row{head}
	}

	rows := []Row{{}, head}
	room -= len(rows)
	if len(b.names) <= room {
		lines := lists.Map(b.names, func(name string) hostLine { return b.line(b.hosts[name], now) })
		table := b.layOut(lines, width)
		return slices.Concat(rows, table, b.details(lines, table, width, room-len(table)))
	}

	summary := b.summaryRows(now, width, room)
	rows = append(rows, summary[:min(len(summary), room)]...)
	room -= len(summary) + 1 // a blank row follows the summary
	if room > 0 {
		rows = append(append(rows, Row{}), b.notableHosts(now, width, room)...)
	}
	return rows
}

// head returns the headline with the run's overall progress. Round 0 is the time before the first plan runs.
func (b *board) head(now time.Time) string {
	runningSteps := 0
	connectingHosts := 0
	for _, h := range b.hosts {
		runningSteps += len(h.running)
		if h.connecting != "" && h.unreachable == "" {
			connectingHosts++
		}
	}

	var parts []string
	switch {
	case b.interrupted:
		parts = append(parts, "interrupted, waiting for "+words.Count(runningSteps, "step")+" to finish")
	case b.round == 0 && connectingHosts > 0:
		parts = append(parts, "connecting to hosts")
	case b.round == 0:
		parts = append(parts, "inspecting hosts")
	}

	if b.round > 0 {
		parts = append(parts, fmt.Sprintf("%d of %s done", b.done, words.Count(b.total, "step")))
	}
	for _, outcome := range []struct {
		steps int
		label string
	}{{b.failed, "failed"}, {b.skipped, "skipped"}} {
		if outcome.steps > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", outcome.steps, outcome.label))
		}
	}

	if b.round > 1 {
		parts = append(parts, fmt.Sprintf("round %d", b.round))
	}
	allStepsEnded := runningSteps == 0 && b.done+b.failed+b.skipped >= b.total
	if b.round > 0 && allStepsEnded && !b.interrupted {
		parts = append(parts, "checking the result")
	}
	return fmt.Sprintf("%s, %s: %s", b.what, Elapsed(now.Sub(b.start)), strings.Join(parts, ", "))
}

// Elapsed formats a duration in whole seconds: "7s", "2m05s", "1h02m".
func Elapsed(d time.Duration) string {
	s := int(max(0, d) / time.Second)
	switch {
	case s < 60:
		return fmt.Sprintf("%ds", s)
	case s < 3600:
		return fmt.Sprintf("%dm%02ds", s/60, s%60)
	}
	return fmt.Sprintf("%dh%02dm", s/3600, s/60%60)
}
