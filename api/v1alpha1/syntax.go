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
	var openQuote rune
	blockIndent := -1 // indentation of the current block scalar's header, or -1 outside a block scalar
	for i, line := range lines {
		indent := len(line) - len(strings.TrimLeft(line, " "))
		isBlank := indent == len(line)
		if blockIndent >= 0 && (indent > blockIndent || isBlank) {
			continue // the line belongs to the block scalar
		}
		syntax[i], openQuote = withoutText(line, openQuote)
		blockIndent = -1
		if !strings.ContainsAny(syntax[i], "|>") {
			continue
		}
		if m := blockHeader().FindStringSubmatch(syntax[i]); m != nil {
			blockIndent = len(m[1] + m[2]) // the indentation of a key or of a dash; the other group is empty
		}
	}
	return syntax
}

// withoutText replaces the quoted parts of a line with spaces and removes its comment. openQuote is the quote character
// left open by the previous line, and the second result is the one left open by this line. Both are 0 outside quotes.
func withoutText(line string, openQuote rune) (string, rune) {
	var b strings.Builder
	previous := ' '
	escaped := false
	for _, r := range line {
		output := ' '
		switch {
		case escaped:
			escaped = false
		case openQuote == '"' && r == '\\':
			escaped = true
		case openQuote != 0:
			if r == openQuote {
				openQuote = 0
			}
		case r == '#' && (previous == ' ' || previous == '\t'):
			return b.String(), 0
		case (r == '"' || r == '\'') && strings.ContainsRune(" \t[{,:'", previous):
			// A quote opens a string only where a value can start, so not in a word such as don't. It also reopens
			// the string directly after a closing ', because '' is an escaped quote.
			openQuote = r
		default:
			output = r
		}
		b.WriteRune(output)
		previous = r
	}
	return b.String(), openQuote
}
