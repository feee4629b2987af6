package report

import (
	"io"
	"os"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/ui"
)

// shownLines is the number of diff lines shown for each changed file, unless --full is set.
const shownLines = 12

// PlanJSON returns a plan in the form used for JSON output.
func PlanJSON(p *plan.Plan) any {
	return struct {
		*plan.Plan
		Problems plan.Findings `json:"problems,omitempty"` // repeated, so that it follows the plan's other fields
		Counts   plan.Counts   `json:"counts"`
		Digest   string        `json:"digest"`
	}{Plan: p, Problems: p.Problems, Counts: p.Counts(), Digest: p.Digest()}
}

// Plan prints a plan as text. If full is true, it includes complete file diffs and all notes.
func Plan(out io.Writer, p *plan.Plan, full bool) error {
	// The default screen size also applies to output that goes to a log, because users read logs from the end too.
	o := planOptions{Lines: shownLines, Columns: 80, Rows: 24}
	if full {
		o.Lines = 0 // no limit
		o.Notes = true
	}

	if screen, isTerminal := ui.ScreenOf(out); isTerminal {
		out = screen
		o.Color = os.Getenv("NO_COLOR") == ""
		o.Columns, o.Rows = screen.Size()
		o.Wrap = true
	}
	return writePlan(out, p, o)
}

// PlanFile writes the full text of a plan for a file, without colors or repeated warnings.
func PlanFile(out io.Writer, p *plan.Plan) error { return writePlan(out, p, planOptions{Notes: true}) }

// PlanText writes a plan as Plan does by default, but without colors or repeated warnings.
func PlanText(out io.Writer, p *plan.Plan) error {
	return writePlan(out, p, planOptions{Lines: shownLines})
}
