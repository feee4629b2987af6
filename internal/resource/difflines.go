package resource

import (
	"fmt"
	"strings"

	"github.com/aymanbagabas/go-udiff"
)

// contextLines is the number of unchanged lines shown around a change.
const contextLines = 2

// DiffLines returns a unified diff without file names: " same", "-old", "+new", and "@@ … @@" before each hunk. It
// shows each line as Mask does, because a user or a host's administrator may have put a secret into any text. Only the
// whole text tells which lines continue a secret, so no later filter could do this.
func DiffLines(old, updated string) []string {
	if old == updated {
		return nil
	}
	return diffLines(old, updated, Mask)
}

// UnmaskedDiff is like DiffLines, for texts that contain no secrets, or that are masked already.
func UnmaskedDiff(old, updated string) []string {
	if old == updated {
		return nil
	}
	return diffLines(old, updated, func(text string) string { return text })
}

// diffLines compares two texts, and takes the lines that it shows from the results of mask, which must keep the number
// of lines. A secret that changes thus appears as a removed and an added line.
func diffLines(old, updated string, mask func(string) string) []string {
	var lines []string
	if old == "" { // fast path: most files are new, on thousands of hosts at once
		for line := range strings.Lines(mask(updated)) {
			lines = append(lines, "+"+strings.TrimSuffix(line, "\n"))
		}
		return lines
	}

	u, err := udiff.ToUnifiedDiff("", "", old, udiff.Lines(old, updated), contextLines)
	if err != nil {
		// unreachable: the edits were computed from this text
		return []string{fmt.Sprintf("@@ size changes from %d to %d bytes @@", len(old), len(updated))}
	}

	shownOld := strings.Split(mask(old), "\n")
	shownNew := strings.Split(mask(updated), "\n")
	growth := 0 // how many lines the earlier hunks have added
	for _, h := range u.Hunks {
		lines = append(lines, fmt.Sprintf("@@ line %d @@", h.ToLine))
		inOld := h.FromLine - 1
		for _, l := range h.Lines {
			switch l.Kind {
			case udiff.Delete:
				lines = append(lines, "-"+shownOld[inOld])
				inOld++
				growth--
			case udiff.Insert:
				lines = append(lines, "+"+shownNew[inOld+growth])
				growth++
			default:
				lines = append(lines, " "+moreHidden(shownOld[inOld], shownNew[inOld+growth]))
				inOld++
			}
		}
	}
	return lines
}

// moreHidden returns the form of an unchanged line to show. The line may belong to a secret in only one of the texts.
func moreHidden(inOld, inNew string) string {
	if strings.Contains(inOld, Hidden) {
		return inOld
	}
	return inNew
}
