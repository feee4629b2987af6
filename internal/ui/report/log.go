package report

import (
	"bufio"
	"fmt"
	"io"
)

// Log prints the lines of a log.
func Log(w io.Writer, lines []string) error {
	out := bufio.NewWriter(w)
	for _, l := range lines {
		fmt.Fprintln(out, l)
	}
	return out.Flush()
}
