package redact

import (
	"slices"
	"sort"
	"strings"
)

const (
	jsonEscape = `\\u[0-9a-fA-F]{4}|\\[^u]`
	jsonScalar = `"(?:[^"\\]|` + jsonEscape + `)*"|-?[0-9][0-9.eE+-]*` // a string or a number
)

var (
	// jsonLine matches any line of a JSON text. No token of JSON spans two lines.
	jsonLine    = lazyRegexp(`^(?:` + jsonScalar + `|true|false|null|[{}\[\],:\s])*$`)
	jsonScalars = lazyRegexp(jsonScalar)
	stringParts = lazyRegexp(jsonEscape + `|[^\\]+`)
)

// fitToJSON adjusts the spans in lines of JSON, so that replacing them leaves the JSON valid. Punctuation stays, an
// escape sequence is replaced as a whole, and a number becomes a string. No span may contain a line break.
func fitToJSON(text string, spans []span) []span {
	slices.SortFunc(spans, func(a, b span) int { return a.from - b.from })

	var fitted, parts []span
	var line span
	isJSON := false
	for _, s := range spans {
		if s.from >= line.to {
			line = lineAt(text, s.from)
			parts, isJSON = replaceableParts(text, line)
		}
		if !isJSON {
			fitted = append(fitted, s)
			continue
		}

		first := sort.Search(len(parts), func(i int) bool { return parts[i].to > s.from })
		for _, part := range parts[first:] {
			if part.from >= s.to {
				break
			}
			if isEscape := text[part.from] == '\\'; !isEscape && !part.quoted {
				part = span{from: max(part.from, s.from), to: min(part.to, s.to)}
			}
			fitted = appendJoined(fitted, part)
		}
	}
	return fitted
}

// lineAt returns the line that contains an offset, without its line break.
func lineAt(text string, offset int) span {
	rest, _, _ := strings.Cut(text[offset:], "\n")
	return span{from: strings.LastIndexByte(text[:offset], '\n') + 1, to: offset + len(rest)}
}

// replaceableParts returns the numbers of a line of JSON, and the escape sequences and plain text of its strings.
func replaceableParts(text string, line span) (parts []span, isJSON bool) {
	if !jsonLine().MatchString(text[line.from:line.to]) {
		return nil, false
	}

	for _, at := range jsonScalars().FindAllStringIndex(text[line.from:line.to], -1) {
		scalar := span{from: line.from + at[0], to: line.from + at[1]}
		if text[scalar.from] != '"' {
			scalar.quoted = true
			parts = append(parts, scalar)
			continue
		}

		content := scalar.from + 1
		for _, at := range stringParts().FindAllStringIndex(text[content:scalar.to-1], -1) {
			parts = append(parts, span{from: content + at[0], to: content + at[1]})
		}
	}
	return parts, true
}

// appendJoined appends a span, or extends the last one if the new span starts at its end.
func appendJoined(spans []span, s span) []span {
	if last := len(spans) - 1; last >= 0 && spans[last].to == s.from {
		spans[last].to = s.to
		return spans
	}
	return append(spans, s)
}
