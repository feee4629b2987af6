package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/ui"
)

// maxNames is the number of hosts that a line names before it counts the rest.
const maxNames = 5

// HostList names hosts as ranges, or only the first few if that takes too many.
func HostList(hosts []string) string {
	if ranges := hostrange.Ranges(hosts); len(ranges) <= 2*maxNames {
		return strings.Join(ranges, ", ")
	}
	return words.Join(hosts, maxNames)
}

// planOptions controls how writePlan renders a plan.
type planOptions struct {
	// Lines is the maximum number of changed lines shown per file. Zero means no limit.
	Lines int
	// Notes, if true, shows informational findings, bookkeeping and skipped host settings, and does not shorten lists.
	Notes bool
	// Color enables colored output.
	Color bool
	// Columns and Rows give the size of the screen. If the plan does not fit, the warnings are repeated at the end,
	// where the user sees them. Zero disables this.
	Columns, Rows int
	// Wrap breaks problems and warnings at spaces, so that they fit into Columns.
	Wrap bool
}

// ECMA-48 color sequences.
const (
	red    = "\x1b[31m"
	green  = "\x1b[32m"
	yellow = "\x1b[33m"
	bold   = "\x1b[1m"
	plain  = "\x1b[0m"
)

// totalsRows is the number of screen rows reserved for the final totals: a blank line, a line that may wrap, and the
// confirmation prompt.
const totalsRows = 4

type planWriter struct {
	w    io.Writer
	o    planOptions
	rows int // screen rows written so far
	err  error
	// masked is a host name that is replaced by a placeholder.
	masked string
}

// printf writes formatted text in a color, which may be empty. It replaces the host name t.masked with a placeholder,
// and counts the screen rows in t.rows. It stores the first error in t.err, and then writes nothing more.
func (t *planWriter) printf(color, format string, args ...any) {
	if t.err != nil {
		return
	}

	s := hostrange.Message{Host: t.masked, Text: redact.Printable(fmt.Sprintf(format, args...))}.Masked()
	if t.o.Rows > 0 {
		for line := range strings.Lines(s) {
			width := utf8.RuneCountInString(line) - 1 // without the newline
			t.rows += 1 + (width-1)/t.o.Columns       // a long line wraps into several rows
		}
	}
	if t.o.Color && color != "" { // end the color before a final newline
		text := strings.TrimSuffix(s, "\n")
		newline := s[len(text):]
		s = color + text + plain + newline
	}
	_, t.err = io.WriteString(t.w, s)
}

// message writes a line of prose. Unlike a line of a diff, it can be wrapped without changing its meaning.
func (t *planWriter) message(color, line string) {
	if t.o.Wrap {
		line = ui.WrapMessages(line, t.o.Columns)
	}
	t.printf(color, "%s\n", line)
}

// writePlan writes the plan for users: a short summary and the warnings, then the details by host and step, with file
// diffs, reasons for restarts and resources that could not be observed. Hosts with the same changes are listed
// together. New resources are only named, unless o.Lines is zero. A plan without changes or findings is a single
// line.
func writePlan(w io.Writer, p *plan.Plan, o planOptions) error {
	t := &planWriter{w: w, o: o}
	t.missingHosts(p)
	t.problems(p)
	t.bundle(p)
	t.overview(p)
	rowsAboveWarnings := t.rows
	t.warnings(p, o.Notes) // with --full, list all warnings
	t.steps(p)
	t.notes(p)
	// Repeat the warnings if they have scrolled off the screen.
	if o.Rows > 0 && t.rows-rowsAboveWarnings+totalsRows > o.Rows {
		const listAll = false // the repetition must fit on the screen
		t.warnings(p, listAll)
	}
	t.summary(p)
	return t.err
}

// bundle writes which bundle a plan with changes uses.
func (t *planWriter) bundle(p *plan.Plan) {
	if p.Bundle.Revision > 0 && !p.Empty() {
		t.printf("", "Bundle: Kubernetes %s, revision %d\n", p.Bundle.Kubernetes, p.Bundle.Revision)
	}
}

// missingHosts writes why hosts could not be observed.
func (t *planWriter) missingHosts(p *plan.Plan) {
	for _, line := range p.DescribeMissing() {
		t.message(red, "Problem: "+line)
	}
}

// problems writes each distinct finding once, with the hosts that it affects.
func (t *planWriter) problems(p *plan.Plan) {
	hosts := map[plan.Finding][]string{}
	var order []plan.Finding
	for _, finding := range p.Problems {
		onlyWithFull := finding.Harmless() || p.Repeats(finding)
		if finding.Severity == plan.Risky || (onlyWithFull && !t.o.Notes) {
			continue // warnings are written after the summary
		}
		host := finding.Host
		finding.Host = "" // findings that differ only in the host share a key
		finding.Standing = plan.NotStanding
		if hosts[finding] == nil {
			order = append(order, finding)
		}
		hosts[finding] = append(hosts[finding], host)
	}

	for _, finding := range order {
		color := yellow
		label := "Note"
		if finding.Blocks() {
			color = red
			label = "Problem"
		}
		hostPrefix := HostList(hosts[finding])
		if hostPrefix != "" {
			hostPrefix += ": "
		}
		t.message(color, label+": "+hostPrefix+finding.String())
	}
}

// obstacles writes the resources of a step that cannot be applied or observed, followed by its failing probes.
func (t *planWriter) obstacles(s *plan.StepChange) {
	for _, r := range s.Blocked {
		t.printf(red, "    ! %s cannot be applied: %s\n", kinds.Display(r.Resource), r.Text)
	}

	for i, r := range s.Unknown {
		// Without --full, write only the first resource and count the others, unless just one remains. The reason is
		// usually the same for all of them, for example an unreachable API server.
		if more := len(s.Unknown) - i; i > 0 && more > 1 && !t.o.Notes {
			t.printf(red, "    ? %s unknown; --full shows all\n",
				words.Quantity(more, "more resource is", "more resources are"))
			break
		}
		t.printf(red, "    ? %s could not be observed: %s\n", kinds.Display(r.Resource), r.Text)
	}

	t.health(s)
}

// change writes a resource with the sign of its action (+, - or ~), followed by its changed values and diffs. A removed
// resource is only named.
func (t *planWriter) change(r plan.ResourceChange) {
	switch r.Action {
	case plan.Create:
		if t.o.Lines > 0 { // without --full, a new resource is only named too
			t.printf(green, "    + %s%s\n", kinds.Display(r.Resource), lineCountSuffix(r))
			return
		}
		t.printf(green, "    + %s\n", kinds.Display(r.Resource))
	case plan.Remove:
		t.printf(red, "    - %s\n", kinds.Display(r.Resource))
		return
	default:
		t.printf(yellow, "    ~ %s\n", kinds.Display(r.Resource))
	}

	for _, c := range r.Changes {
		// The "+" prefix already shows that a resource is new, so omit details that say only that.
		onlySaysNew := r.Action == plan.Create && c.Why == "" && (c.What == resource.WhatPresent || len(c.Lines) > 0)
		if !onlySaysNew {
			color := ""
			if c.Disturbs {
				color = colorOf(r.Impact())
			}
			t.printf(color, "        %s\n", c)
		}
		t.lines(c)
	}
}

// lineCountSuffix returns a suffix such as " (3 lines)" for the lines in a change, or "" if there are none.
func lineCountSuffix(r plan.ResourceChange) string {
	n := 0
	for _, c := range r.Changes {
		n += len(c.Lines)
	}
	if n == 0 {
		return ""
	}
	return " (" + words.Count(n, "line") + ")"
}

// lines writes the diff of a change, with added lines in green and removed lines in red. Unless t.o.Lines is zero, it
// writes at most that many lines, followed by the number of omitted lines.
func (t *planWriter) lines(c resource.Change) {
	lines := c.Lines
	more := 0
	if t.o.Lines > 0 && len(lines) > t.o.Lines {
		more = len(lines) - t.o.Lines
		lines = lines[:t.o.Lines]
	}

	for _, l := range lines {
		color := ""
		switch {
		case strings.HasPrefix(l, "+"):
			color = green
		case strings.HasPrefix(l, "-"):
			color = red
		}
		t.printf(color, "        %s\n", l)
	}

	if more > 0 {
		t.printf("", "        … %s more; --full shows all\n", words.Count(more, "line"))
	}
}

// notes writes each skipped host setting once, with its hosts. It writes nothing unless planOptions.Notes is set.
func (t *planWriter) notes(p *plan.Plan) {
	if !t.o.Notes {
		return
	}

	hosts := map[plan.Remark][]string{}
	var order []plan.Remark
	for i := range p.Steps {
		for _, note := range p.Steps[i].Notes {
			if hosts[note] == nil {
				order = append(order, note)
			}
			hosts[note] = append(hosts[note], p.Steps[i].Host)
		}
	}

	if len(order) == 0 {
		return
	}
	t.printf("", "\n%s skipped:\n", words.Count(len(order), "host setting"))
	for _, note := range order {
		t.printf("", "  %s: %s (%s)\n", kinds.Display(note.Resource), note.Text, HostList(hosts[note]))
	}
}

// summary writes the last line of a plan: either that there is nothing to do, or the totals of its changes and
// problems.
func (t *planWriter) summary(p *plan.Plan) {
	counts := p.Counts()
	if p.Empty() {
		suffix := ", everything matches the cluster file"
		if slices.ContainsFunc(p.Problems, func(q plan.Finding) bool { return q.Severity == plan.Risky }) {
			suffix = "" // after a warning, do not claim that everything matches
		}
		if p.Limited {
			suffix = " within --limit"
		}
		t.printf(green, "%s: nothing to do%s.\n", words.Count(len(p.Hosts), "host"), suffix)
		return
	}

	affected := p.AffectedHosts()
	where := "on " + words.Count(affected, "host")
	if affected == 0 && counts.Hosts > 0 {
		where = "in the cluster's objects"
	}
	t.printf(bold, "\nPlan: %d to create, %d to change, %d to remove, %s.", counts.Create, counts.Update,
		counts.Remove, where)
	if _, hidden := t.visible(p); hidden > 0 {
		t.printf("", " This includes %s.", words.Count(hidden, "internal record"))
	}
	if counts.Disturb > 0 {
		t.printf(yellow, " %s a running service.",
			words.Quantity(counts.Disturb, "step briefly disrupts", "steps briefly disrupt"))
	}
	if counts.Unhealthy > 0 {
		t.printf(yellow, " %s up to date but unhealthy.", words.Quantity(counts.Unhealthy, "step is", "steps are"))
	}

	if counts.Unknown > 0 {
		t.printf(red, " %d could not be observed.", counts.Unknown)
	}
	if counts.Blocked > 0 {
		t.printf(red, " %d cannot be applied.", counts.Blocked)
	}
	if len(p.Missing) > 0 {
		t.printf(red, " %s could not be inspected.", words.Count(len(p.Missing), "host"))
	}
	t.printf("", "\n")
}

// health writes a step's failing probes and its escalations. An escalation states what apply does if a probe keeps
// failing. For a step with changes, it writes only the escalations. It omits those that disrupt nothing, unless
// planOptions.Notes is set.
func (t *planWriter) health(s *plan.StepChange) {
	if len(s.Changes) == 0 {
		for _, r := range s.Unhealthy {
			t.printf(yellow, "    ! up to date but unhealthy: %s\n",
				kinds.DescribeFailure(r.Resource.String(), r.Text))
			belongsToProbe := func(e plan.Escalation) bool { return e.Probe == r.Resource }
			if i := slices.IndexFunc(s.Escalations, belongsToProbe); i >= 0 {
				t.printf(yellow, "        %s\n", s.Escalations[i])
			}
		}
		return
	}

	for _, e := range s.Escalations {
		if e.Disturbs {
			t.printf(yellow, "    ! %s is failing; %s\n", kinds.Display(e.Probe), e)
		} else if t.o.Notes {
			t.printf("", "    waits for %s; %s\n", kinds.Display(e.Probe), e)
		}
	}
}

// maxApplicationChanges is the number of changes shown for an application without --full, apart from deletions.
const maxApplicationChanges = 10

// applicationChange writes the change of an application, which is one resource for many objects. Without --full, it
// limits the number of changes, and omits the diffs of a new application.
func (t *planWriter) applicationChange(r plan.ResourceChange) {
	if r.Action == plan.Create {
		t.printf(green, "    + %s\n", kinds.Display(r.Resource))
	} else {
		t.printf(yellow, "    ~ %s\n", kinds.Display(r.Resource))
	}

	full := t.o.Lines == 0 // --full removes the limit on lines
	shown := 0
	hidden := 0
	for _, c := range r.Changes {
		color := ""
		switch {
		case r.Action == plan.Create && c.What == resource.WhatPresent: // the "+" already shows this
			continue
		case c.Action == resource.Delete: // deletions are never hidden
			color = red
		case !full && shown == maxApplicationChanges:
			hidden++
			continue
		default:
			shown++
		}

		t.printf(color, "        %s\n", c)
		if r.Action != plan.Create || full {
			t.lines(c)
		}
	}

	if hidden > 0 {
		t.printf("", "        … %s; --full shows all\n", words.Count(hidden, "more change"))
	}
}
