package v1alpha1

import (
	"strings"
)

// blockHeader matches a line that starts a block scalar ("key: |"). Its groups capture the indentation of the key or
// the dash.
var blockHeader = lazyRegexp(`^(?:([ -]*)\S.*:|( *)-) +[|>][-+0-9]* *$`)

// syntaxOf removes comments, quoted strings and block scalars from lines, because they may contain any character. The
// remaining characters keep their columns. It works on invalid YAML; when in doubt, it removes too much.
func syntaxOf(lines []string) []string {
	syntax := make([]string, len(lines))
	var quote rune
	block := -1 // indentation of the current block scalar's header
	for i, line := range lines {
		if indent := len(line) - len(strings.TrimLeft(line, " ")); block >= 0 &&
			(indent > block || indent == len(line)) {
			continue
		}
		syntax[i], quote = withoutText(line, quote)
		block = -1
		if !strings.ContainsAny(syntax[i], "|>") {
			continue
		}
		if m := blockHeader().FindStringSubmatch(syntax[i]); m != nil {
			block = len(m[1] + m[2])
		}
	}
	return syntax
}

// withoutText replaces the quoted parts of a line with spaces and removes its comment. open is the quote character left
// open by the previous line, and the second result is the one left open by this line.
func withoutText(line string, open rune) (string, rune) {
	var b strings.Builder
	before := ' '
	escaped := false
	for _, r := range line {
		shown := ' '
		switch {
		case escaped:
			escaped = false
		case open == '"' && r == '\\':
			escaped = true
		case open != 0:
			if r == open {
				open = 0
			}
		case r == '#' && (before == ' ' || before == '\t'):
			return b.String(), 0
		case (r == '"' || r == '\'') && strings.ContainsRune(" \t[{,:'", before): // '' is an escaped quote
			open = r
		default:
			shown = r
		}
		b.WriteRune(shown)
		before = r
	}
	return b.String(), open
}
