package resource

import (
	"fmt"
	"strings"

	"github.com/aymanbagabas/go-udiff"
)

// contextLines is the number of unchanged lines shown around a change.
const contextLines = 2

// DiffLines returns a unified diff without file names: " same", "-old", "+new", and "@@ … @@" before each hunk.
func DiffLines(old, updated string) []string {
	if old == updated {
		return nil
	}
	var lines []string
	if old == "" { // fast path: most files are new, on thousands of hosts at once
		for line := range strings.Lines(updated) {
			lines = append(lines, "+"+strings.TrimSuffix(line, "\n"))
		}
		return lines
	}

	u, err := udiff.ToUnifiedDiff("", "", old, udiff.Lines(old, updated), contextLines)
	if err != nil {
		// unreachable: the edits were computed from this text
		return []string{fmt.Sprintf("@@ size changes from %d to %d bytes @@", len(old), len(updated))}
	}

	for _, h := range u.Hunks {
		lines = append(lines, fmt.Sprintf("@@ line %d @@", h.ToLine))
		for _, l := range h.Lines {
			sign := " "
			switch l.Kind {
			case udiff.Delete:
				sign = "-"
			case udiff.Insert:
				sign = "+"
			}
			lines = append(lines, sign+strings.TrimSuffix(l.Content, "\n"))
		}
	}
	return lines
}
