package report

import (
	"fmt"
	"io"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/config/explain"
)

// Field prints the description of a field of the cluster file and of its subfields, wrapped at 80 columns. The name of
// the user's cluster file, fileName, labels the values that it sets.
func Field(w io.Writer, f explain.Field, fileName string) error {
	const textWidth = 78 // 80 columns, less the indentation
	var b strings.Builder
	if f.Field != "" { // the root of the file has no name
		fmt.Fprintf(&b, "%s: %s\n", f.Field, fieldSummary(f, fileName))
	}
	for _, line := range append(words.Wrap(f.What, textWidth), words.Wrap(f.EffectText(), textWidth)...) {
		b.WriteString("  " + line + "\n")
	}

	if len(f.Fields) > 0 {
		b.WriteString("\n")
	}
	for _, sub := range f.Fields {
		name := sub.Field[strings.LastIndex(sub.Field, ".")+1:] // the last element of the dotted path
		fmt.Fprintf(&b, "%s: %s\n", name, fieldSummary(sub, fileName))
		for _, line := range append(words.Wrap(sub.What, textWidth), words.Wrap(sub.EffectText(), textWidth)...) {
			b.WriteString("  " + line + "\n")
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// fieldSummary returns a one-line summary of the field: its type, allowed values, default and current value.
func fieldSummary(f explain.Field, fileName string) string {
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
	if f.Said != nil { // the value that the user's cluster file sets
		text += "; " + fileName + ": " + draft.InLine(f.Said)
	}
	return text
}
