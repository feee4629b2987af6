package report

import (
	"bufio"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"

	"github.com/kubewright/kubewright/internal/ui"
)

// Log prints the lines of a log.
func Log(w io.Writer, lines []string) error {
	text := func(s string) string { return s }
	if file, ok := w.(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		text = ui.Printable // log content must not send escape sequences to the terminal
	}
	out := bufio.NewWriter(w)
	for _, l := range lines {
		fmt.Fprintln(out, text(l))
	}
	return out.Flush()
}
