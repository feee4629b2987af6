package ui

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
)

// hostLine holds the cells of a host's row in the live progress display.
type hostLine struct {
	name    string
	elapsed string // time spent in the current state
	what    string
	more    int // more counts the host's running steps other than the step shown.
	text    string
	detail  string // the full text, if the text field is a summary
	stuck   bool   // stuck is true if the text field explains why the host is stalled.
	red     bool
}

// line returns the row that describes a host's current state.
func (b *board) line(h *boardHost, now time.Time) hostLine {
	line := hostLine{name: h.name}
	switch b.state(h, now) {
	case failing:
		line.what = "FAILED"
		line.text = h.failures[0]
		line.stuck = true
		line.red = true
		if more := len(h.failures) - 1; more > 0 {
			line.text += fmt.Sprintf(" (and %d more)", more)
		}

	case unreachable:
		line.elapsed = Elapsed(now.Sub(h.since))
		line.what = "no access"
		line.text = h.unreachable
		line.stuck = true
		line.red = true

	case working:
		if len(h.running) == 0 { // the host is between two steps
			line.what = h.last
			line.text = "done"
			break
		}
		step := h.running[0] // the oldest
		line.elapsed = Elapsed(now.Sub(step.since))
		line.what = stepname.Display(step.name)
		line.more = len(h.running) - 1
		line.text = step.text()
		line.stuck = step.waits
		line.detail = step.detail

	case connecting:
		line.elapsed = Elapsed(now.Sub(h.since))
		line.what = "connecting"
		if h.connecting != line.what { // do not show "connecting" twice
			line.text = h.connecting
		}

	case waiting:
		line.elapsed = Elapsed(now.Sub(h.since))
		line.what = stepname.Display(h.wait.Step.Name)
		line.text = waitsFor + b.waitText(h.wait)
		line.stuck = true
		if b.interrupted {
			line.elapsed = ""
			line.text = "not started"
		}

	case leftOut:
		line.what = "skipped"
		line.text = h.skipped
		line.stuck = true

	case finished:
		line.what = "done"

	case unused:
		line.what = "nothing to do"
		if b.round == 0 { // no plan runs yet, so the host has only been connected
			line.what = "answered"
		}
	}
	return line
}

// text returns the step's current resource and progress message.
func (s runningStep) text() string {
	switch {
	case s.resource == "":
		return s.message
	case s.message == "":
		return s.resource
	}
	return s.resource + ": " + s.message
}

// Terminal widths, in columns, at which the layout changes. Below the first, the step name has no column of its own;
// below the second, rows are not indented.
const (
	narrow     = 100
	veryNarrow = 60
)

// layOut aligns the cells of host rows in columns, and cuts each row to the terminal's width. In a narrow terminal, the
// step and its message share a column.
func (b *board) layOut(lines []hostLine, width int) []Row {
	const moreSuffix = " +1" // marks further running steps of a host
	indent := "  "
	gap := "  "
	if width < veryNarrow {
		indent = ""
		gap = " "
	}

	// Host names may take a quarter of the width, or minNameLimit columns if that is more.
	const (
		minNameLimit = 8
		maxStepWidth = 26
	)
	nameWidth := min(b.widestName, max(minNameLimit, width/4))
	stepWidth := min(max(b.widestStep+len(moreSuffix), len("nothing to do")), maxStepWidth)
	var rows []Row
	for _, l := range lines {
		text := fmt.Sprintf("%s%s%s%6s%s", indent, pad(l.name, nameWidth), gap, l.elapsed, gap)
		step := l.what
		if l.more > 0 {
			step += fmt.Sprintf(" +%d", l.more)
		}

		switch {
		case width >= narrow:
			text += pad(step, stepWidth) + gap + l.text
		case l.text == "":
			text += step
		default:
			text += step + ": " + l.text
		}
		rows = append(rows, Row{Text: Cut(strings.TrimRight(text, " "), width), Red: l.red})
	}
	return rows
}

// details returns at most room extra rows that explain why hosts are stalled, if a host's own row was truncated or
// shows a different running step. For each host, lines holds the cells of its row, and rows holds the row as drawn.
func (b *board) details(lines []hostLine, rows []Row, width, room int) []Row {
	const (
		indent      = "  "
		maxRowsEach = 3
	)
	explanations, hosts := b.explainStalls(lines, rows)

	extra := []Row{{}} // a blank row separates the details from the hosts
	for _, e := range explanations {
		for i, part := range Fold(strings.Join(hosts[e], ", ")+": "+e.text, width-2*len(indent), maxRowsEach) {
			if i > 0 {
				part = indent + part
			}
			extra = append(extra, Row{Text: Cut(indent+part, width), Red: e.red})
		}
	}

	if room < 2 || len(extra) == 1 { // only the blank row would be shown
		return nil
	}
	return extra[:min(len(extra), room)]
}

// stallExplanation is the reason why a step makes no progress.
type stallExplanation struct {
	text string
	red  bool
}

// explainStalls returns the distinct reasons why hosts are stalled that their own rows do not show in full, and the
// hosts that each reason applies to. Problems, which are red, come before waits. For each host, lines holds the cells
// of its row, and rows holds the row as drawn.
func (b *board) explainStalls(lines []hostLine, rows []Row) ([]stallExplanation, map[stallExplanation][]string) {
	var problems, waits []stallExplanation
	hosts := map[stallExplanation][]string{}
	add := func(host, step, text string, red bool) {
		e := stallExplanation{text: step + ": " + text, red: red}
		switch {
		case hosts[e] != nil: // already listed
		case red:
			problems = append(problems, e)
		default:
			waits = append(waits, e)
		}
		hosts[e] = append(hosts[e], host)
	}

	for i, line := range lines {
		truncated := strings.HasSuffix(rows[i].Text, ellipsis)
		if line.detail != "" || (line.stuck && truncated) {
			add(line.name, line.what, cmp.Or(line.detail, line.text), line.red)
		}
		// A host's row shows only its first running step. Add the other stalled steps, unless the host has a problem.
		for k, step := range b.hosts[line.name].running {
			if k > 0 && step.waits && !line.red {
				const red = false
				add(line.name, stepname.Display(step.name), cmp.Or(step.detail, step.text()), red)
			}
		}
	}
	return slices.Concat(problems, waits), hosts
}
