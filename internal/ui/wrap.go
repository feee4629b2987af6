package ui

import (
	"io"
	"regexp"
	"strings"
)

// Fit wraps messages to the width of w if that is a terminal. Logs and pipes keep whole lines, which can be searched.
func Fit(w io.Writer, text string) string {
	if screen, isTerminal := ScreenOf(w); isTerminal {
		width, _ := screen.Size()
		return WrapMessages(text, width)
	}
	return text
}

// WrapMessages breaks long lines at spaces, and indents their continuations. It never breaks a row of a table or a
// command: the terminal wraps those, so they are still copied as one line.
func WrapMessages(text string, width int) string {
	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		content := strings.TrimLeft(line, " ")
		isTableRow := strings.Contains(content, "  ") || strings.Contains(content, "\t")
		if columns(line) <= width || isTableRow {
			lines = append(lines, line)
			continue
		}

		indent := line[:len(line)-len(content)]
		parts := unbreakableParts(content)
		line = indent + parts[0]
		for _, part := range parts[1:] {
			if columns(line)+1+columns(part) <= width {
				line += " " + part
			} else {
				lines = append(lines, line)
				line = indent + "  " + part
			}
		}

		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

var (
	openingQuote = regexp.MustCompile(`(^|[(\[{=:,])\\?"[^"]`)
	// shellWord matches the words that reveal a command without quotes.
	shellWord = regexp.MustCompile(`^(--?[a-zA-Z].*|&&|\||[a-z]+ctl|kubewright|sudo)$`)
	clauseEnd = regexp.MustCompile(`[.:]$`)
)

// unbreakableParts splits a line at the spaces where it may be wrapped. Text in double quotes stays in one part, and so
// does a shell command. A command without quotes is recognized by a word that matches shellWord. Its extent is unknown,
// so its part runs from the start of the clause to the end of the sentence.
func unbreakableParts(line string) (parts []string) {
	quoteDepth := 0  // the number of open double quotes
	clauseStart := 0 // the index in parts at which the current clause starts
	inCommand := false
	for word := range strings.SplitSeq(line, " ") {
		switch {
		case quoteDepth > 0, inCommand:
			parts[len(parts)-1] += " " + word
		case shellWord.MatchString(word): // the clause is a command, so join its earlier words too
			command := strings.Join(append(parts[clauseStart:], word), " ")
			parts = append(parts[:clauseStart], command)
			inCommand = true
		default:
			parts = append(parts, word)
		}

		opened := len(openingQuote.FindAllString(word, -1))
		closed := strings.Count(word, `"`) - opened
		quoteDepth = max(0, quoteDepth+opened-closed)

		endsSentence := quoteDepth == 0 && word != "." && strings.HasSuffix(word, ".") // a lone "." is an argument
		inCommand = inCommand && !endsSentence
		if quoteDepth == 0 && !inCommand && clauseEnd.MatchString(word) {
			clauseStart = len(parts)
		}
	}
	return parts
}
