package v1alpha1

import (
	"strings"
)

// blockHeader is a line after which text stands as it is ("key: |"). Its groups are the indentation of the key or
// of the dash.
var blockHeader = form(`^(?:([ -]*)\S.*:|( *)-) +[|>][-+0-9]* *$`)

// syntaxOf are lines without what may hold any character: comments, text in quotes, and blocks of text. All else keeps
// its column. It needs no valid YAML, and where it errs, it leaves out too much.
func syntaxOf(lines []string) []string {
	syntax := make([]string, len(lines))
	var quote rune
	block := -1 // the indentation of its header
	for i, line := range lines {
		if indent := len(line) - len(strings.TrimLeft(line, " ")); block >= 0 &&
			(indent > block || indent == len(line)) {
			continue
		}
		syntax[i], quote = withoutText(line, quote)
		block = -1
		if m := blockHeader().FindStringSubmatch(syntax[i]); m != nil {
			block = len(m[1] + m[2])
		}
	}
	return syntax
}

// withoutText blanks what a line has in quotes, and cuts its comment. Open is the quote that the line before left open,
// and the result the one that this line does.
func withoutText(line string, open rune) (string, rune) {
	var b strings.Builder
	before, escaped := ' ', false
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
		case (r == '"' || r == '\'') && strings.ContainsRune(" \t[{,:'", before): // '' is a quote within quotes
			open = r
		default:
			shown = r
		}
		b.WriteRune(shown)
		before = r
	}
	return b.String(), open
}
