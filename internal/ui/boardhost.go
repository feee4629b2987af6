package ui

import (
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
	stuck   bool // stuck is true if the text field explains why the host is stalled.
	red     bool
}

// line returns the row that describes a host's current state.
func (b *board) line(h *boardHost, now time.Time) hostLine {
	l := hostLine{name: h.name}
	switch b.state(h, now) {
	case failing:
		l.what = "FAILED"
		l.text = h.failures[0]
		l.stuck = true
		l.red = true
		if more := len(h.failures) - 1; more > 0 {
			l.text += fmt.Sprintf(" (and %d more)", more)
		}

	case unreachable:
		l.elapsed = Elapsed(now.Sub(h.since))
		l.what = "no access"
		l.text = h.unreachable
		l.stuck = true
		l.red = true

	case working:
		if len(h.running) == 0 {
			l.what = h.last
			l.text = "done"
			break
		}
		s := h.running[0]
		l.elapsed = Elapsed(now.Sub(s.since))
		l.what = stepname.Display(s.name)
		l.more = len(h.running) - 1
		l.text = s.text()
		l.stuck = s.waits

	case connecting:
		l.elapsed = Elapsed(now.Sub(h.since))
		l.what = "connecting"
		if h.connecting != l.what {
			l.text = h.connecting
		}

	case waiting:
		l.elapsed = Elapsed(now.Sub(h.since))
		l.what = stepname.Display(h.wait.Step.Name)
		l.text = waitsFor + b.waitText(h.wait)
		l.stuck = true
		if b.interrupted {
			l.elapsed = ""
			l.text = "not started"
		}

	case leftOut:
		l.what = "skipped"
		l.text = h.skipped
		l.stuck = true

	case finished:
		l.what = "done"

	case unused:
		l.what = "nothing to do"
		if b.round == 0 {
			l.what = "answered"
		}
	}
	return l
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

// layOut aligns host rows in columns.
func (b *board) layOut(lines []hostLine, width int) []Row {
	const more = " +1"
	indent := "  "
	gap := "  "
	if width < veryNarrow {
		indent = ""
		gap = " "
	}

	name := min(b.widestName, max(8, width/4))
	what := min(max(b.widestStep+len(more), len("nothing to do")), 26)
	var rows []Row
	for _, l := range lines {
		text := fmt.Sprintf("%s%s%s%6s%s", indent, pad(l.name, name), gap, l.elapsed, gap)
		at := l.what
		if l.more > 0 {
			at += fmt.Sprintf(" +%d", l.more)
		}

		switch {
		case width >= narrow:
			text += pad(at, what) + gap + l.text
		case l.text == "":
			text += at
		default:
			text += at + ": " + l.text
		}
		rows = append(rows, Row{Cut(strings.TrimRight(text, " "), width), l.red})
	}
	return rows
}

// details returns up to the given number of extra rows that explain why hosts are stalled. It covers hosts whose own
// row was truncated or shows a different running step.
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
			extra = append(extra, Row{Cut(indent+part, width), e.red})
		}
	}

	if room < 2 || len(extra) == 1 {
		return nil
	}
	return extra[:min(len(extra), room)]
}

// stallExplanation is the reason why a step makes no progress.
type stallExplanation struct {
	text string
	red  bool
}

// explainStalls returns the distinct explanations that the hosts' own rows do not show in full, with the red ones
// first, and the hosts that each applies to.
func (b *board) explainStalls(lines []hostLine, rows []Row) ([]stallExplanation, map[stallExplanation][]string) {
	var problems, waits []stallExplanation
	hosts := map[stallExplanation][]string{}
	add := func(host, step, text string, red bool) {
		e := stallExplanation{step + ": " + text, red}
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
		if line.stuck && strings.HasSuffix(rows[i].Text, ellipsis) {
			add(line.name, line.what, line.text, line.red)
		}
		for k, step := range b.hosts[line.name].running {
			if k > 0 && step.waits && !line.red {
				add(line.name, stepname.Display(step.name), step.text(), false)
			}
		}
	}
	return slices.Concat(problems, waits), hosts
}
