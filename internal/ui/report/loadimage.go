package report

import (
	"bufio"
	"fmt"
	"io"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/operation/loadimage"
)

// LoadImage prints the images of an archive, and each distinct outcome once, with its hosts.
func LoadImage(out io.Writer, r loadimage.Result) error {
	w := bufio.NewWriter(out)
	for _, name := range r.Images {
		fmt.Fprintln(w, name)
	}
	for _, name := range r.Skipped {
		fmt.Fprintf(w, "%s: skipped, because \"kubewright apply\" maintains this image\n", name)
	}
	fmt.Fprintln(w)

	total := 0
	succeeded := 0
	for _, g := range r.Groups {
		total += len(g.Hosts)
		fmt.Fprintf(w, "%s (%s): %s\n", hostrange.Format(g.Hosts), words.Count(len(g.Hosts), "host"), g.Status)
		if g.Succeeded() {
			succeeded += len(g.Hosts)
		} else {
			fmt.Fprintln(w, "  "+g.Error)
		}
	}
	fmt.Fprintf(w, "\nSucceeded on %d of %s.\n", succeeded, words.Count(total, "host"))
	return w.Flush()
}
