// Package words formats counts, long lists and paragraphs for messages. It imports only the standard library, so every
// layer and the agent can use it.
package words

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Plural returns one if n is 1, and many otherwise.
func Plural(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// Count formats a number with a noun whose plural ends in an added "s": "1 host", "2 hosts", "0 hosts".
func Count(n int, noun string) string { return Quantity(n, noun, noun+"s") }

// Quantity formats a number with the singular or plural form of a phrase: "1 host is", "2 hosts are".
func Quantity(n int, one, many string) string { return fmt.Sprintf("%d %s", n, Plural(n, one, many)) }

// Join joins up to limit names and counts the rest: "a, b and 3 more".
func Join(names []string, limit int) string {
	if more := len(names) - limit; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), more)
	}
	return strings.Join(names, ", ")
}

// List is like Join, but uses only commas, and never replaces a single name with a count: "a, b, 3 more".
func List(names []string, limit int) string {
	if more := len(names) - limit; more > 1 {
		return fmt.Sprintf("%s, %d more", strings.Join(names[:limit], ", "), more)
	}
	return strings.Join(names, ", ")
}

// Truncate returns up to limit items, followed by an item such as "and 3 more" if it omits any. It does not modify
// its argument.
func Truncate(items []string, limit int) []string {
	if more := len(items) - limit; more > 0 {
		return append(items[:limit:limit], fmt.Sprintf("and %d more", more))
	}
	return items
}

// Strings returns the result of String for each item.
func Strings[T fmt.Stringer](items []T) (texts []string) {
	for _, item := range items {
		texts = append(texts, item.String())
	}
	return texts
}

// Wrap splits text at white space into lines of at most width characters, unless a single word is longer. Unlike
// ansi.Wordwrap, it never breaks at a hyphen, so names such as kube-proxy can be searched for and copied.
func Wrap(text string, width int) []string {
	var lines []string
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && utf8.RuneCountInString(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
