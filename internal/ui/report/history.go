package report

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/kubewright/kubewright/internal/operation"
)

// History prints a table of revisions and actions. The command comes last, because it can be long.
func History(out io.Writer, entries []operation.Entry) error {
	oneLine := strings.NewReplacer("\n", `\n`, "\t", " ")
	w := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "REVISION\tTIME\tBY\tKUBEWRIGHT\tRESULT\tFILE\tCOMMAND")
	for _, e := range entries {
		revision := "-"
		file := "-"
		if e.Revision != 0 {
			revision = fmt.Sprint(e.Revision)
			file = "new"
		}
		if e.SameFileAs != 0 {
			file = fmt.Sprint("same as ", e.SameFileAs)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", revision, e.When(), cmp.Or(e.Author(), "-"),
			cmp.Or(e.Kubewright, "-"), e.Result, file, oneLine.Replace(cmp.Or(e.Command, "-")))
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
