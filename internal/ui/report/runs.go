package report

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/ui"
)

// shownResources is the number of resources shown for each step on the critical path.
const shownResources = 3

// Run prints the outcome of a run, its failures, its critical path and its slowest resources.
func Run(out io.Writer, id string, r journal.Report) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%s: %s, %s in %s\n", id, r.What, r.Outcome, ui.Seconds(r.Elapsed))
	fmt.Fprintf(w, "%s, %s done, %d failed, %d skipped, %s\n", words.Count(r.Hosts, "host"),
		words.Count(r.Done, "step"), r.Failed, r.Skipped, words.Count(r.Rounds, "round"))
	for _, v := range r.Failures {
		fmt.Fprintln(w, ui.Line(v))
	}

	if r.Error != "" {
		fmt.Fprintln(w, r.Error)
	}
	if len(r.Critical) > 0 {
		fmt.Fprintln(w, "\nCritical path (the steps that determined the total time)\nAT\tTOOK\tHOST\tWHAT")
		for _, s := range r.Critical {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", ui.Seconds(s.Begin), ui.Seconds(s.Elapsed), s.Row(),
				stepname.Display(s.Step))
			for _, part := range s.Resources[:min(len(s.Resources), shownResources)] {
				if !repeatsStep(part) {
					fmt.Fprintf(w, "\t%s\t\t  %s\n", ui.Seconds(part.Elapsed), kinds.DisplayKey(part.Resource))
				}
			}
		}
	}

	if len(r.Slowest) > 0 {
		fmt.Fprintln(w, "\nSlowest resources\n\tTOOK\tHOST\tWHAT")
		for _, s := range r.Slowest {
			what := stepname.Display(s.Step)
			if !repeatsStep(s) {
				what += ": " + kinds.DisplayKey(s.Resource)
			}
			fmt.Fprintf(w, "\t%s\t%s\t%s\n", ui.Seconds(s.Elapsed), s.Row(), what)
		}
	}
	return w.Flush()
}

// repeatsStep reports whether a resource has the name of its step, as a drain has.
func repeatsStep(s journal.Spent) bool {
	return kinds.DisplayKey(s.Resource) == stepname.Display(s.Step)
}

// ListedRun is an entry in the list of past runs.
type ListedRun struct {
	ID string `json:"id"`
	journal.Report
}

// Runs prints a table of past runs.
func Runs(out io.Writer, all []ListedRun) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(out, "no runs yet")
		return err
	}
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "RUN\tWHAT\tOUTCOME\tHOSTS\tSTEPS\tFAILED\tTIME")
	for _, r := range all {
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\t%s\n", r.ID, r.What, r.Outcome, r.Hosts, r.Done, r.Failed,
			ui.Seconds(r.Elapsed))
	}
	return w.Flush()
}
