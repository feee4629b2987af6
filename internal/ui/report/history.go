package report

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/kubewright/kubewright/internal/operation"
)

// History prints a table of revisions.
func History(out io.Writer, list []operation.ListedRevision) error {
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "REVISION\tTIME\tBY\tCOMMAND\tKUBEWRIGHT\tRESULT\tFILE")
	for _, r := range list {
		file := "new"
		if r.SameFileAs != 0 {
			file = fmt.Sprint("same as ", r.SameFileAs)
		}
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", r.Number, r.When(), cmp.Or(r.Author(), "-"),
			cmp.Or(r.Command, "-"), cmp.Or(r.Kubewright, "-"), r.Result, file)
	}
	return w.Flush()
}

// Comparison prints the difference between two revisions.
func Comparison(out io.Writer, c operation.Comparison) (err error) {
	old := "no earlier revision"
	if c.Against != 0 { // zero means that the file was compared with an empty one
		old = fmt.Sprint("revision ", c.Against)
	}
	switch {
	case c.Equal:
		_, err = fmt.Fprintf(out, "Revision %d has the same cluster file as %s.\n", c.Revision, old)
	case len(c.Lines) == 0:
		_, err = fmt.Fprintf(out, "Revision %d differs from %s only in hidden values or in its encoding.\n",
			c.Revision, old)
	default:
		_, err = fmt.Fprintf(out, "--- %s\n+++ revision %d\n%s\n", old, c.Revision, strings.Join(c.Lines, "\n"))
	}
	return err
}
