package ui

import (
	"cmp"
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

// RuneWidth returns the number of terminal columns that a character occupies: two for wide characters such as Chinese,
// and zero for combining characters.
func RuneWidth(r rune) int {
	switch {
	case r < 0x300: // Characters below U+0300 are neither wide nor combining.
		return 1
	case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		return 0
	}
	switch width.LookupRune(r).Kind() {
	case width.EastAsianWide, width.EastAsianFullwidth:
		return 2
	}
	return 1
}

// columns returns the number of terminal columns that s occupies.
func columns(s string) int {
	n := 0
	for _, r := range s {
		n += RuneWidth(r)
	}
	return n
}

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
	s = plainText(s, keepNewlines)
	usedColumns := 0
	cutAt := 0 // the last byte offset that leaves room for the ellipsis
	for i, r := range s {
		if usedColumns < n {
			cutAt = i
		}
		usedColumns += RuneWidth(r)
		if usedColumns > n {
			if n < 1 {
				return ""
			}
			return s[:cutAt] + ellipsis
		}
	}
	return s
}

// pad truncates s or pads it with spaces to exactly n columns.
func pad(s string, n int) string {
	s = Cut(s, n)
	return s + strings.Repeat(" ", max(0, n-columns(s)))
}

// foldAll wraps s into lines of at most n columns, at spaces where possible. It treats n below 1 as 1.
func foldAll(s string, n int) []string {
	n = max(1, n)
	var lines []string
	line := ""
	usedColumns := 0
	const keepNewlines = false
	for word := range strings.FieldsSeq(plainText(s, keepNewlines)) {
		if wordWidth := columns(word); usedColumns > 0 && usedColumns+1+wordWidth <= n {
			line = line + " " + word
			usedColumns = usedColumns + 1 + wordWidth
			continue
		}
		if usedColumns > 0 {
			lines = append(lines, line)
		}

		// Start a new line with the word, and split the word if it is wider than a line.
		line = ""
		usedColumns = 0
		for _, r := range word {
			if runeWidth := RuneWidth(r); usedColumns+runeWidth > n && usedColumns > 0 {
				lines = append(lines, line)
				line = ""
				usedColumns = 0
			}
			line += string(r)
			usedColumns += RuneWidth(r)
		}
	}
	return append(lines, line)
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
