package picture

import "strings"

// shorten elides the middle of a long name, because host names often share a prefix.
func shorten(name string, most int) string {
	r := []rune(name)
	if len(r) <= most {
		return name
	}
	tail := most / 2
	return string(r[:most-tail-1]) + "…" + string(r[len(r)-tail:])
}

// cut returns the first line of a text, truncated to the given number of characters.
func cut(text string, most int) string {
	first, _, more := strings.Cut(text, "\n")
	r := []rune(first)
	if len(r) > most {
		r = r[:most-1]
		more = true
	}
	if more {
		return string(r) + "…"
	}
	return first
}
