package report

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/ui"
)

// PrintStatuses returns a function that prints each status as a line of JSON, or as text under a timestamp. Text
// updates are separated by blank lines.
func PrintStatuses(out io.Writer, output string) func(status.Status) error {
	if output == "json" {
		e := json.NewEncoder(out)
		return func(s status.Status) error { return e.Encode(s) }
	}

	separator := ""
	return func(s status.Status) error {
		var b bytes.Buffer // write each update at once, so readers never see part of one
		fmt.Fprintf(&b, "%s%s\n", separator, s.Time.Local().Format(time.DateTime))
		separator = "\n"
		if err := Status(&b, s); err != nil {
			return err
		}
		_, err := io.WriteString(out, b.String())
		return err
	}
}

// DrawStatuses returns the callbacks of "status --watch" on a terminal. Call begin when a refresh starts, and show with
// its result, which is drawn over the previous status.
func DrawStatuses(live ui.Live, interval time.Duration) (begin func(), show func(status.Status) error) {
	state := watchState{interval: interval}
	begin = func() {
		state.refreshingSince = time.Now()
		if !state.updatedAt.IsZero() { // there is nothing to draw before the first status
			live.Show(state.rows)
		}
	}

	show = func(s status.Status) error {
		state.status = s
		state.updatedAt = time.Now()
		state.refreshingSince = time.Time{}
		live.Show(state.rows)
		return nil
	}
	return begin, show
}

// watchState is the state of the --watch display.
type watchState struct {
	status          status.Status
	updatedAt       time.Time     // updatedAt is the time at which the cluster status was received.
	refreshingSince time.Time     // start of the current refresh; zero between refreshes
	interval        time.Duration // pause between refreshes
}

// rows renders the display to fit within the terminal. It shows the age of the status, the summary, the problems, and
// then as much of the tables as fits, unhealthy rows first.
func (v watchState) rows(now time.Time, width, height int) []ui.Row {
	// Leave the last row and column free, so that the terminal neither scrolls nor wraps.
	width = max(1, width-1)
	room := max(1, height-1)
	head := fmt.Sprintf("%s at %s, updated %s ago, ", v.status.Cluster, v.updatedAt.Format(time.TimeOnly),
		ui.Elapsed(now.Sub(v.updatedAt)))
	if v.refreshingSince.IsZero() {
		head += fmt.Sprintf("every %s", ui.Elapsed(v.interval))
	} else {
		head += fmt.Sprintf("refreshing for %s", ui.Elapsed(now.Sub(v.refreshingSince)))
	}

	rows := []ui.Row{{Text: head}}
	if room > 2 {
		rows = append([]ui.Row{{}}, rows...) // Leave the first row empty for the cursor.
	}
	summary := append([]string{nodesText(v.status)}, statusSummary(v.status)...)

	// Drop the summary if that makes all problems fit. If they would not all fit anyway, keep the summary as long as
	// this many rows remain for problems.
	const minProblemRows = 6
	problemRows := max(1, len(v.status.Findings))
	roomAfterSummary := room - len(rows) - len(summary) - 1 // a blank row follows the summary
	fitWithSummary := problemRows <= roomAfterSummary
	fitWithoutSummary := problemRows <= room-len(rows)
	if fitWithSummary || (!fitWithoutSummary && roomAfterSummary >= minProblemRows) {
		for _, line := range summary {
			rows = append(rows, ui.Row{Text: line})
		}
		rows = append(rows, ui.Row{})
	}

	rows = append(rows, findingRows(v.status, width, max(1, room-len(rows)))...)
	rows = append(rows, tableRows(statusTables(v.status), room-len(rows))...)
	rows = rows[:min(len(rows), room)]
	for i := range rows {
		rows[i].Text = ui.Cut(rows[i].Text, width)
	}
	return rows
}

// nodesText returns a line with the number of healthy nodes and control plane nodes.
func nodesText(s status.Status) string {
	healthyNodes := 0
	cordoned := 0
	healthyControlPlanes := 0
	for _, n := range s.Nodes {
		if n.State == status.Healthy {
			healthyNodes++
		}
		if n.Cordoned {
			cordoned++
		}
	}

	for _, p := range s.ControlPlanes {
		if p.APIServer.State == status.Healthy && p.ControllerManager.State == status.Healthy &&
			p.Scheduler.State == status.Healthy {
			healthyControlPlanes++
		}
	}

	text := fmt.Sprintf("Nodes: %d of %d are healthy", healthyNodes, len(s.Nodes))
	if cordoned > 0 {
		text += fmt.Sprintf(", %d cordoned", cordoned)
	}
	return fmt.Sprintf("%s. Control planes: %d of %d are healthy.", text, healthyControlPlanes, len(s.ControlPlanes))
}

// findingRows renders problems and then warnings within the given number of rows. It uses the most detailed form that
// fits: with fixes, with full messages, or one row each.
func findingRows(s status.Status, width, room int) []ui.Row {
	if len(s.Findings) == 0 {
		return []ui.Row{{Text: fmt.Sprintf("%s is healthy.", s.Cluster)}}
	}

	const maxFoldedRows = 4 // for each message, and for each fix
	var withFixes, wrapped, oneRowEach []ui.Row
	for _, f := range s.Findings {
		text := findingLine(s.Cluster, f)
		red := f.Severity == plan.Error
		if !red {
			text = "Warning: " + text
		}
		oneRowEach = append(oneRowEach, ui.Row{Text: text, Red: red})

		for i, line := range ui.Fold(text, width-2, maxFoldedRows) {
			if i > 0 {
				line = "  " + line
			}
			wrapped = append(wrapped, ui.Row{Text: line, Red: red})
			withFixes = append(withFixes, ui.Row{Text: line, Red: red})
		}

		fix, _, hasCommands := strings.Cut(f.Remedy, "\n")
		// Omit the commands of a suggested fix: they take too many rows, and are hard to copy from a changing screen.
		if hasCommands {
			fix += " Run \"kubewright status\" to see the commands"
		}
		for _, line := range ui.Fold(fix, width-4, maxFoldedRows) {
			withFixes = append(withFixes, ui.Row{Text: "    " + line})
		}
	}

	fixHint := ui.Row{Text: "Run \"kubewright status\" for suggested fixes."}
	switch {
	case len(withFixes) <= room:
		return withFixes
	case len(wrapped) < room:
		return append(wrapped, fixHint)
	case len(oneRowEach) < room:
		return append(oneRowEach, fixHint)
	case len(oneRowEach) == room:
		return oneRowEach
	}
	// Not even one row each fits. The last row counts the omitted findings.
	more := len(oneRowEach) - room + 1
	return append(oneRowEach[:room-1], ui.Row{Text: fmt.Sprintf("and %d more", more), Red: oneRowEach[room-1].Red})
}

// tableRows renders the status tables within the given number of rows. Unhealthy rows get space first, and any
// remaining space goes to complete tables, in order.
func tableRows(tables []statusTable, room int) []ui.Row {
	// height returns the number of screen rows for a table of which some rows are shown.
	height := func(shown, all int) int {
		switch shown {
		case 0:
			return 0
		case all:
			return 2 + shown // A table also needs a blank row and a header.
		}
		return 3 + shown // A truncated table also needs an "and N more" row.
	}

	// First reserve space for the rows that are not healthy.
	shown := make([][]statusRow, len(tables))
	unhealthy := make([]int, len(tables))
	const truncatedTableOverhead = 3 // a blank row, the header, and the "and N more" row
	for i, t := range tables {
		bad := slices.DeleteFunc(slices.Clone(t.rows), func(r statusRow) bool { return r.state == status.Healthy })
		unhealthy[i] = len(bad)
		shown[i] = bad[:min(len(bad), max(0, room-truncatedTableOverhead))]
		room -= height(len(shown[i]), len(t.rows))
	}

	// Then show each table in full if the remaining space allows.
	for i, t := range tables {
		extra := height(len(t.rows), len(t.rows)) - height(len(shown[i]), len(t.rows))
		if extra <= room {
			shown[i] = t.rows
			unhealthy[i] = len(t.rows)
			room -= extra
		}
	}

	var rows []ui.Row
	for i, t := range tables {
		if len(shown[i]) == 0 {
			continue
		}
		var b bytes.Buffer
		_ = t.write(&b, shown[i]) // writing to memory cannot fail
		rows = append(rows, ui.Row{})
		for k, line := range slices.Collect(strings.Lines(b.String())) {
			red := k > 0 && shown[i][k-1].state == status.Unhealthy // line 0 is the header
			rows = append(rows, ui.Row{Text: strings.TrimRight(line, " \n"), Red: red})
		}

		switch more := len(t.rows) - len(shown[i]); {
		case more > 0 && unhealthy[i] > len(shown[i]): // some omitted rows are not healthy
			rows = append(rows, ui.Row{Text: fmt.Sprintf("and %d more", more)})
		case more > 0:
			rows = append(rows, ui.Row{Text: fmt.Sprintf("and %d more that are healthy", more)})
		}
	}
	return rows
}
