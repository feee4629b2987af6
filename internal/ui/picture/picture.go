// Package picture renders a run as a self-contained HTML page without scripts: a timeline for each host, and a
// description of the critical path. It takes a journal.Timeline and does not read or create files.
package picture

import (
	"bytes"
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/ui"
)

//go:embed picture.html
var page string

// Write renders a timeline as an HTML page that is labeled with the run's ID.
func Write(w io.Writer, id string, t *journal.Timeline) error {
	parsed, err := template.New("picture").Parse(page)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	if err := parsed.Execute(&b, describe(id, t)); err != nil {
		return err
	}
	_, err = w.Write(bytes.Map(visible, bytes.ToValidUTF8(b.Bytes(), []byte("\ufffd"))))
	return err
}

// visible maps control characters, which can come from hosts, to the replacement character. They are invalid in HTML,
// and some reverse the text direction.
func visible(r rune) rune {
	if r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control) {
		return '\ufffd'
	}
	return r
}

// Limits on the length of lists in the page.
const (
	maxFailures  = 20 // maximum number of distinct failures listed
	maxNames     = 8  // maximum number of host or step names on one line
	maxResources = 12 // maximum number of resources listed for a step
	// maxSaid limits how many waits, retries or progress messages a tooltip lists. The newest are kept.
	maxSaid     = 6
	maxCompared = 12 // maximum number of steps in the table that compares hosts
	maxLongest  = 3  // maximum number of critical path steps named at the top of the page
	maxParts    = 3  // maximum number of resources listed for a step on the critical path
)

// maxWhy is the maximum number of characters that the critical path table shows of the reason why a step waited. The
// step's tooltip in the chart has the full text.
const maxWhy = 120

// The minimum durations at which a resource or a wait is listed below its step.
const (
	leastPart = 100 * time.Millisecond
	leastWait = time.Second
)

// pageData holds the values for the page template.
type pageData struct {
	ID, What, Outcome, Elapsed, Began, Counts string
	// Longest names the longest steps on the critical path.
	Longest      string
	Failed       bool
	Failures     []failure
	MoreFailures int
	NotBegun     string
	Skipped      []string
	Error        string
	Chart        chart
	Critical     []critical
	Slowest      []slow
	Compared     []compared
}

// failure is an error shared by one or more hosts.
type failure struct{ Where, Error string }

// critical is a row of the critical path table.
type critical struct {
	Place                      int
	At, Took, Host, What, Note string
	// Share is the step's duration as a percentage of the longest step's duration.
	Share string
	Parts []slow
}

// slow is a table row that shows how long a step spent on one resource or on waiting.
type slow struct{ Took, Host, What string }

// compared holds the durations of a step that ran on several hosts.
type compared struct {
	Step                          string
	Hosts                         int
	Typical, Longest, LongestHost string
}

// describe returns the values that the page template shows for a run: its outcome, failures, chart and tables.
func describe(id string, t *journal.Timeline) pageData {
	report := t.Report()
	used := lists.Count(t.Hosts, func(h *journal.HostTimeline) bool { return !h.SubjectOnly })
	hosts := words.Count(used, "host")
	if unreached := used - report.Hosts; unreached > 0 {
		hosts += fmt.Sprintf(", %d of them never reached", unreached)
	}

	data := pageData{
		ID: id, What: cmp.Or(report.What, "a run"), Outcome: report.Outcome,
		Elapsed: "after " + ui.Seconds(report.Elapsed),
		Began:   report.Started.UTC().Format("2006-01-02 15:04:05 UTC"),
		Failed:  report.Outcome == "failed", Error: report.Error,
		Counts: fmt.Sprintf("%s · %s done, %d failed, %d skipped · %s", hosts, words.Count(report.Done, "step"),
			report.Failed, report.Skipped, words.Count(report.Rounds, "round")),
		Chart: draw(t), Compared: compare(t), NotBegun: words.Count(report.Skipped, "step"),
	}

	if report.Outcome == "done" {
		data.Elapsed = "in " + ui.Seconds(report.Elapsed)
	}
	data.Failures = failures(report)
	if more := len(data.Failures) - maxFailures; more > 0 {
		data.Failures = data.Failures[:maxFailures]
		data.MoreFailures = more
	}

	data.Skipped = skipped(t)
	data.Critical, data.Longest = path(t)
	for _, s := range report.Slowest {
		data.Slowest = append(data.Slowest, slow{Took: ui.Seconds(s.Elapsed), Host: s.Row(),
			What: stepname.Display(s.Step) + ": " + kinds.DisplayKey(s.Resource)})
	}
	return data
}

// path returns the rows of the critical path table, and a phrase that names its longest steps.
func path(t *journal.Timeline) ([]critical, string) {
	longestFirst := slices.SortedStableFunc(slices.Values(t.Critical),
		func(a, b *journal.Span) int { return byElapsed(a.Spent, b.Spent) })
	var longest []string
	for _, s := range longestFirst[:min(len(longestFirst), maxLongest)] {
		longest = append(longest, name(s)+" ("+ui.Seconds(s.Elapsed)+")")
	}

	var all []critical
	for i, s := range t.Critical {
		c := critical{
			Place: i + 1, At: ui.Seconds(s.Begin), Took: ui.Seconds(s.Elapsed), Host: s.Row(),
			What: stepname.Display(s.Step), Note: note(s),
			Share: percent(share(s.Elapsed, longestFirst[0].Elapsed)),
		}
		for _, part := range parts(s) {
			c.Parts = append(c.Parts, slow{Took: ui.Seconds(part.Elapsed), What: kinds.DisplayKey(part.Resource)})
		}
		all = append(all, c)
	}
	return all, strings.Join(longest, ", ")
}

// skipped returns one line per host that lists its skipped steps and the reason.
func skipped(t *journal.Timeline) []string {
	var all []string
	for _, h := range t.Hosts {
		if len(h.Skipped) == 0 {
			continue
		}
		if len(all) == maxFailures {
			return append(all, "and on other hosts")
		}
		steps := lists.Map(h.Skipped, func(s event.Event) string { return stepname.Display(s.Step) })
		line := h.Name + ": " + words.Join(steps, maxNames)
		if why := h.Skipped[0].Message; why != "" {
			line += " (" + why + ")"
		}
		all = append(all, line)
	}
	return all
}

// failures returns the run's failures, and merges those that differ only in the host.
func failures(r journal.Report) []failure {
	type cause struct{ step, err string }
	hosts := map[cause][]string{}
	var order []cause
	for _, v := range r.Failures {
		key := cause{step: v.Step, err: reason(v.Host, v.Error)}
		if hosts[key] == nil {
			order = append(order, key)
		}
		hosts[key] = append(hosts[key], v.About.Row(v.Host))
	}

	var all []failure
	for _, key := range order {
		slices.SortFunc(hosts[key], ui.CompareNames)
		where := words.Join(hosts[key], maxNames)
		if key.step != "" {
			where += ": " + stepname.Display(key.step)
		}
		all = append(all, failure{Where: where, Error: key.err})
	}
	return all
}

// name returns a step's name and host as a phrase, such as "etcd on m1".
func name(s *journal.Span) string {
	if s.Host == "" {
		return stepname.Display(s.Step)
	}
	return stepname.Display(s.Step) + s.About.On(s.Host)
}

// note describes a step's failure, waits and retries.
func note(s *journal.Span) string {
	var notes []string
	if s.State == journal.Failed {
		notes = append(notes, "failed")
	}
	if w := waited(s); w > 0 {
		notes = append(notes, "time spent waiting: "+ui.Seconds(w))
	}

	if len(s.Retries) > 0 {
		notes = append(notes, "retried "+times(len(s.Retries)))
	}
	if s.SlotWait > 0 {
		notes = append(notes, "waited for a disruption slot: "+ui.Seconds(s.SlotWait))
	}
	return strings.Join(notes, "; ")
}

func waited(s *journal.Span) time.Duration {
	var w time.Duration
	for _, one := range s.Waits {
		w += one.Elapsed
	}
	return w
}

// parts returns the resources that took the most time in a step, and the step's longest wait, longest first. It omits
// those that are too short to matter.
func parts(s *journal.Span) []journal.Spent {
	all := lists.Filter(s.Resources, func(r journal.Spent) bool { return r.Elapsed >= leastPart })
	longestWait := journal.Spent{Elapsed: leastWait}
	for _, w := range s.Waits {
		if w.Elapsed >= longestWait.Elapsed {
			longestWait = journal.Spent{Resource: "waiting: " + cut(w.Why, maxWhy), Elapsed: w.Elapsed}
		}
	}

	slices.SortStableFunc(all, byElapsed)
	all = all[:min(len(all), maxParts)]
	if longestWait.Resource != "" { // a wait lasted at least leastWait
		all = append(all, longestWait)
		slices.SortStableFunc(all, byElapsed)
	}
	return all
}

// byElapsed sorts by duration, longest first.
func byElapsed(a, b journal.Spent) int { return cmp.Compare(b.Elapsed, a.Elapsed) }

// compare returns the median and maximum durations of steps that ran on several hosts, longest first.
func compare(t *journal.Timeline) []compared {
	byName := map[string][]*journal.Span{}
	for _, h := range t.Hosts {
		for _, s := range h.Steps {
			if s.State == journal.Done {
				byName[s.Step] = append(byName[s.Step], s)
			}
		}
	}

	shortestFirst := func(a, b *journal.Span) int { return cmp.Compare(a.Elapsed, b.Elapsed) }
	var names []string // the steps that ran more than once
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if len(byName[name]) > 1 {
			slices.SortStableFunc(byName[name], shortestFirst)
			names = append(names, name)
		}
	}

	// The spans of each of these steps are now sorted by duration, so the last is the longest.
	longest := func(name string) *journal.Span { return byName[name][len(byName[name])-1] }
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(longest(b).Elapsed, longest(a).Elapsed) })
	var all []compared
	for _, name := range names[:min(len(names), maxCompared)] {
		n := len(byName[name])
		median := byName[name][n/2]
		all = append(all, compared{Step: stepname.Display(name), Hosts: n, Typical: ui.Seconds(median.Elapsed),
			Longest: ui.Seconds(longest(name).Elapsed), LongestHost: longest(name).Row()})
	}
	return all
}

func times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

// percent formats a fraction as an SVG or CSS percentage.
func percent(share float64) string {
	s := fmt.Sprintf("%.2f", 100*min(max(share, 0), 1))
	return strings.TrimSuffix(strings.TrimRight(s, "0"), ".") + "%"
}
