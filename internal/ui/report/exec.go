package report

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/operation/remote"
)

// Exec prints each distinct outcome of a command once, below the names of its hosts. Output is indented, so that it
// cannot be mistaken for a heading.
func Exec(out io.Writer, r remote.Result) error {
	w := bufio.NewWriter(out)
	indent := func(prefix, text string) {
		for line := range strings.Lines(text) {
			fmt.Fprintln(w, prefix+redact.Printable(strings.TrimRight(line, "\r\n")))
		}
	}

	total := 0
	succeeded := 0
	for _, g := range r.Groups {
		total += len(g.Hosts)
		status := string(g.Status)
		switch g.Status {
		case remote.Succeeded:
			succeeded += len(g.Hosts)
		case remote.Failed:
			status = fmt.Sprintf("failed with exit code %d", g.ExitCode)
		}

		fmt.Fprintf(w, "%s (%s): %s\n", strings.Join(g.Hosts, ", "), words.Count(len(g.Hosts), "host"), status)
		if g.OmittedBytes > 0 {
			fmt.Fprintf(w, "  … %d earlier bytes omitted\n", g.OmittedBytes)
		}
		indent("  ", g.Stdout)
		indent("  stderr: ", g.Stderr)
		indent("  ", g.Error)
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "Succeeded on %d of %s.\n", succeeded, words.Count(total, "host"))
	return w.Flush()
}
