package dashboard

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// maxDiffLines is the number of lines that the page shows of a plan, or of the changes of a revision.
const maxDiffLines = 1000

type planView struct {
	Section section
	Fact    fact
	Text    string
	// Postponed is true while a run keeps the plan from being made again.
	Postponed bool
}

func planOf(s overview.Snapshot, now time.Time) planView {
	_, running := s.Runs.Value.Active()
	v := planView{Section: sectionOf(s.Plan.Freshness, now), Fact: planFact(s.Plan.Value),
		Text: strings.Trim(s.Plan.Value.Text, "\n")}
	v.Postponed = running && v.Section.Stale
	return v
}

// diffLine is a line of a plan or a diff. Class is a class in the style sheet.
type diffLine struct{ Class, Text string }

// splitDiff returns the first lines of a plan or a unified diff.
func splitDiff(text string) []diffLine {
	lines := words.Truncate(strings.Split(text, "\n"), maxDiffLines)
	return lists.Map(lines, func(line string) diffLine {
		// A plan indents its signs by four or eight columns. In a diff, a space precedes the dash of a YAML list.
		switch sign := strings.TrimPrefix(strings.TrimPrefix(line, "    "), "    "); {
		case strings.HasPrefix(sign, "+"):
			return diffLine{Class: "added", Text: line}
		case strings.HasPrefix(sign, "-"):
			return diffLine{Class: "removed", Text: line}
		}
		return diffLine{Text: line}
	})
}

type historyView struct {
	Section section
	// Older is shown on request.
	Newest, Older []revision
	Warnings      []string
}

type revision struct {
	Number         int
	Tone           tone
	Time           time.Time
	Command        string
	Result, Author string
	Changes        string
}

// shownRevisions is the length of historyView.Newest.
const shownRevisions = 10

func historyOf(reading overview.Reading[overview.History], now time.Time) historyView {
	all := lists.Map(reading.Value.Revisions, revisionOf)
	shown := min(len(all), shownRevisions)
	return historyView{Section: sectionOf(reading.Freshness, now), Newest: all[:shown], Older: all[shown:],
		Warnings: slices.Clone(reading.Value.Warnings)}
}

func revisionOf(r overview.Revision) revision {
	v := revision{Number: r.Number, Tone: neutral, Time: r.Time, Command: r.Command, Result: string(r.Result),
		Author: joinFacts(r.Author(), r.Kubewright)}
	switch r.Result {
	case history.Succeeded:
		v.Tone = good
	case history.Failed:
		v.Tone = bad
	case history.Interrupted, history.Unfinished:
		v.Tone = warning
	}

	switch {
	case r.Failure != "":
		v.Changes = "Cannot read the changes: " + r.Failure
	case r.Changes == nil:
		v.Changes = fmt.Sprintf(`"kubewright history --revision %d" shows the changes.`, r.Number)
	default:
		var text strings.Builder
		_ = report.Comparison(&text, *r.Changes) // a Builder never fails
		v.Changes = strings.TrimSuffix(text.String(), "\n")
	}
	return v
}

// inProgress replaces the outcome of a run that has not ended.
const inProgress = "in progress"

type runsView struct {
	Section    section
	List       []run
	Unreadable []string
}

type run struct {
	ID, What, Outcome string
	Tone              tone
	Started           time.Time
	Counts, Running   string
	// Either TimelineURL or Timeline is set. The URL changes as the run proceeds, so that the browser reloads it.
	TimelineURL string
	Timeline    document
}

// document is a complete HTML page whose text is already filtered. Templates escape it like any string.
type document string

func runsOf(reading overview.Reading[overview.Runs], now time.Time) runsView {
	return runsView{Section: liveSection(reading.Freshness, now), List: lists.Map(reading.Value.List, runOf),
		Unreadable: slices.Clone(reading.Value.Unreadable)}
}

func runOf(r overview.Run) run {
	const maxSteps = 6
	counts := fmt.Sprintf("%s done, %d failed, %s", words.Count(r.Done, "step"), r.Failed, ui.Seconds(r.Elapsed))
	v := run{ID: r.ID, What: r.What, Outcome: r.Outcome, Tone: runTone(r), Started: r.Started, Counts: counts,
		Running:     words.Join(r.Running, maxSteps),
		TimelineURL: "runs/" + url.PathEscape(r.ID)}
	if r.InProgress {
		const reloadEvery = 5 * time.Second
		v.Outcome = inProgress
		v.TimelineURL += fmt.Sprintf("?at=%d", r.Elapsed/reloadEvery)
	}
	return v
}

func runTone(r overview.Run) tone {
	if r.InProgress {
		return busy
	}
	switch r.Outcome {
	case "done":
		return good
	case "failed":
		return bad
	case "declined":
		return neutral
	}
	return warning
}
