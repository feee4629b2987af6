package ui

import (
	"regexp"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
)

// paragraph matches consecutive lines that are neither empty nor indented.
var paragraph = regexp.MustCompile(`(?m)^[^ \n].*(\n[^ \n].*)*`)

// Reflow rewraps the paragraphs of text to the given width. Long words are not split, and lines that start with a space
// are left unchanged.
func Reflow(text string, columns int) string {
	return paragraph.ReplaceAllStringFunc(text, func(p string) string {
		return strings.Join(words.Wrap(p, columns), "\n")
	})
}
