package ui

import "strings"

// Reflow rewraps the paragraphs of text to the given width. Long words are not split, and lines that start with a space
// are left unchanged.
func Reflow(text string, columns int) string {
	var lines []string
	inParagraph := false // true if more words can be appended to the last line
	for line := range strings.SplitSeq(text, "\n") {
		if line == "" || strings.HasPrefix(line, " ") {
			lines = append(lines, line)
			inParagraph = false
			continue
		}

		for word := range strings.FieldsSeq(line) {
			if last := len(lines) - 1; inParagraph && len([]rune(lines[last]))+1+len([]rune(word)) <= columns {
				lines[last] += " " + word
			} else {
				lines = append(lines, word)
				inParagraph = true
			}
		}
	}
	return strings.Join(lines, "\n")
}
