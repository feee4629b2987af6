package ui

import (
	"cmp"
	"strings"
	"unicode"

	"github.com/charmbracelet/x/ansi"
)

// columns returns the number of terminal columns that s occupies.
func columns(s string) int { return ansi.StringWidth(s) }

// plainText replaces control characters with spaces, so that output from other programs cannot control the terminal. It
// optionally keeps newlines.
func plainText(s string, keepNewlines bool) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' && keepNewlines:
			return r
		case unicode.IsControl(r):
			return ' '
		}
		return r
	}, s)
}

// ellipsis marks truncated text.
const ellipsis = "…"

// Cut returns s as a single line of at most n columns. A truncated line ends with an ellipsis.
func Cut(s string, n int) string {
	const keepNewlines = false
	return ansi.Truncate(plainText(s, keepNewlines), n, ellipsis)
}

// pad truncates s or pads it with spaces to exactly n columns.
func pad(s string, n int) string {
	s = Cut(s, n)
	return s + strings.Repeat(" ", max(0, n-columns(s)))
}

// foldAll wraps s into lines of at most n columns, at spaces where possible. It treats n below 1 as 1.
// ansi.Wrap would also break at hyphens, and so split the names of hosts and Pods.
func foldAll(s string, n int) []string {
	const keepNewlines = false
	var lines []string
	for word := range strings.FieldsSeq(plainText(s, keepNewlines)) {
		if last := len(lines) - 1; last >= 0 && columns(lines[last])+1+columns(word) <= n {
			lines[last] += " " + word
		} else {
			lines = append(lines, strings.Fields(ansi.Hardwrap(word, max(1, n), false))...)
		}
	}
	if lines == nil {
		return []string{""}
	}
	return lines
}

// Fold wraps s into at most the given number of lines, which must be at least 1, of at most n columns each. It
// truncates the last line if necessary.
func Fold(s string, n, lines int) []string {
	all := foldAll(s, n)
	if len(all) > lines {
		all = append(all[:lines-1], Cut(strings.Join(all[lines-1:], " "), n))
	}
	return all
}

// CompareNames compares names in natural order, so that m9 sorts before m10.
func CompareNames(a, b string) int {
	tieBreak := cmp.Compare(a, b) // for names that differ only in leading zeros
	for a != "" && b != "" {
		digitsA := leadingDigits(a)
		digitsB := leadingDigits(b)
		if digitsA == "" || digitsB == "" {
			if a[0] != b[0] {
				return cmp.Compare(a[0], b[0])
			}
			a = a[1:]
			b = b[1:]
			continue
		}

		// Both names continue with a number. Without leading zeros, the longer number is the greater.
		numberA := strings.TrimLeft(digitsA, "0")
		numberB := strings.TrimLeft(digitsB, "0")
		if c := cmp.Or(cmp.Compare(len(numberA), len(numberB)), cmp.Compare(numberA, numberB)); c != 0 {
			return c
		}
		a = a[len(digitsA):]
		b = b[len(digitsB):]
	}
	return cmp.Or(cmp.Compare(len(a), len(b)), tieBreak)
}

func leadingDigits(s string) string {
	return s[:len(s)-len(strings.TrimLeft(s, "0123456789"))]
}
