package report

import (
	"fmt"
	"io"
	"strings"

	"github.com/kubewright/kubewright/internal/config/draft"
)

// Field describes a cluster file field, for text and JSON output.
type Field struct {
	// Field is the full path, such as "network.flannel.backend". It is empty for the top level.
	Field string `json:"field"`
	// Type is the type as users see it, such as "string", "list of objects" or "map of strings".
	Type string `json:"type"`
	// Holds is the field's type in the older wording that JSON output keeps for compatibility, such as "text" or "list
	// of texts".
	Holds    string   `json:"holds"`
	Required bool     `json:"required,omitempty"`
	Values   []string `json:"values,omitempty"` // the allowed values
	// Default is the field's default value, or nil if there is none or it depends on other fields. The Said field holds
	// the value in the user's cluster file, or nil if it is unset.
	Default any     `json:"default,omitempty"`
	Said    any     `json:"said,omitempty"`
	What    string  `json:"what"`
	Fields  []Field `json:"fields,omitempty"` // nested fields, or the fields of each list item
}

// Show prints the description as text, wrapped at 80 columns.
func (f Field) Show(w io.Writer, file string) error {
	var b strings.Builder
	if f.Field != "" {
		fmt.Fprintf(&b, "%s: %s\n", f.Field, f.summary(file))
	}
	for _, line := range wrapWords(f.What, 78) {
		b.WriteString("  " + line + "\n")
	}
	if len(f.Fields) > 0 {
		b.WriteString("\n")
	}
	for _, sub := range f.Fields {
		fmt.Fprintf(&b, "%s: %s\n", sub.Field[strings.LastIndex(sub.Field, ".")+1:], sub.summary(file))
		for _, line := range wrapWords(sub.What, 78) {
			b.WriteString("  " + line + "\n")
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// summary returns a one-line summary of the field: its type, allowed values, default and current value.
func (f Field) summary(file string) string {
	text := f.Type
	if f.Required {
		text += ", required"
	}
	if len(f.Values) > 0 {
		text += " (" + strings.Join(f.Values, ", ") + ")"
	}
	if f.Default != nil {
		text += "; default: " + draft.InLine(f.Default)
	}
	if f.Said != nil {
		text += "; " + file + ": " + draft.InLine(f.Said)
	}
	return text
}

// wrapWords splits text at spaces into lines of at most width bytes, unless a single word is longer.
func wrapWords(text string, width int) []string {
	var lines []string
	line := ""
	for _, word := range strings.Fields(text) {
		if line != "" && len(line)+1+len(word) > width {
			lines, line = append(lines, line), ""
		}
		line = strings.TrimPrefix(line+" "+word, " ")
	}
	if line != "" {
		lines = append(lines, line)
	}
	return lines
}
