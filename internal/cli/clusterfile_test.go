package cli

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/config/draft"
	"github.com/kubewright/kubewright/internal/config/explain"
	"github.com/kubewright/kubewright/internal/resource"
)

// clusterFilePage is the path of the cluster file reference. The part of the page after the marker comment is generated
// from the schema.
const (
	clusterFilePage = repository + "/docs/reference/cluster-file.md"
	generated       = "<!-- From here on"
)

// The reference page for the cluster file matches the JSON Schema.
func TestClusterFilePage(t *testing.T) {
	content, err := os.ReadFile(clusterFilePage)
	if err != nil {
		t.Fatal(err)
	}
	head, _, found := strings.Cut(string(content), generated)
	if !found {
		t.Fatalf("%s has no line %q", clusterFilePage, generated)
	}

	s, err := explain.ReadSchema()
	if err != nil {
		t.Fatal(err)
	}
	want := head + generated +
		", this page is generated from the schema: go test ./internal/cli -run TestClusterFilePage -update -->\n\n" +
		effectsReference() + reference(t, s)
	if *update {
		if err := os.WriteFile(clusterFilePage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}

	if string(content) != want {
		t.Errorf("%s does not match the schema; regenerate it with go test ./internal/cli -update:\n%s", clusterFilePage,
			strings.Join(resource.UnmaskedDiff(string(content), want), "\n"))
	}
}

// effectsReference renders the effects of changes as Markdown.
func effectsReference() string {
	text := "## Effects of changes\n\nFields inherit from their section. Unlisted ones can restart components; " +
		"`kubewright explain FIELD` shows all effects.\n\n| A change | Fields |\n| --- | --- |\n"
	for _, rule := range explain.EffectRules() {
		if rule.Effect != explain.Restart {
			text += "| " + rule.Text + " | " + strings.Join(rule.Fields, ", ") + " |\n"
		}
	}
	return text + "\n"
}

// fieldsIntroduction explains the notation of reference.
const fieldsIntroduction = `## All fields

The name of an object, or of a list of objects, links to its fields. Other values are strings, also in lists and maps,
unless a type is given. Unless a default is given, a value is empty or false. Local files are
[relative to the cluster file](#rules).
`

// reference renders all fields as Markdown, with one list for the top level and one for each nested object.
func reference(t *testing.T, s explain.Schema) string {
	t.Helper()
	sections := fieldSections(t, s)

	var b strings.Builder
	b.WriteString(fieldsIntroduction)
	described := map[string]string{} // maps a field's text to the first section that has it
	var write func(section explain.Field)
	write = func(section explain.Field) {
		if section.Field != "" {
			fmt.Fprintf(&b, "\n### %s\n", section.Field)
		}
		b.WriteString("\n")

		var nested []explain.Field
		for _, f := range section.Fields {
			name := "`" + fieldName(f) + "`"
			text := fieldText(f)
			if own, isObject := sections[f.Field]; isObject {
				name = fmt.Sprintf("[%s](#%s)", name, anchor(own.Field))
				if own.Field == f.Field {
					nested = append(nested, own)
				}
			} else if first := described[name+text]; first != "" && len(text) > longFieldText {
				text = fmt.Sprintf(" is the same as in [%s](#%s).", first, anchor(first))
			} else {
				described[name+text] = section.Field
			}
			b.WriteString(wrapListItem(name + text))
		}
		for _, object := range nested {
			write(object)
		}
	}
	write(sections[""])
	return b.String()
}

// longFieldText is the length above which a repeated description is replaced by a link.
const longFieldText = 100

// fieldSections maps the path of each object to the object whose section lists its fields. Of several objects with the
// same fields, that is the least nested one.
func fieldSections(t *testing.T, s explain.Schema) map[string]explain.Field {
	t.Helper()
	sections := map[string]explain.Field{}
	withFields := map[string]explain.Field{}
	for queue := []string{""}; len(queue) > 0; queue = queue[1:] {
		object, err := s.Find(queue[0])
		if err != nil {
			t.Fatal(err)
		}
		if len(object.Fields) == 0 {
			continue
		}

		var fields strings.Builder
		for _, f := range object.Fields {
			fields.WriteString(fieldName(f) + fieldText(f))
		}
		if _, known := withFields[fields.String()]; !known {
			withFields[fields.String()] = object
			for _, f := range object.Fields {
				queue = append(queue, f.Field)
			}
		}
		sections[object.Field] = withFields[fields.String()]
	}
	return sections
}

func fieldName(f explain.Field) string { return f.Field[strings.LastIndex(f.Field, ".")+1:] }

// fieldText returns what follows a field's name in the reference: its description, after the type, the allowed values
// and the default in parentheses. It omits those that the description or fieldsIntroduction states.
func fieldText(f explain.Field) string {
	text, startsWithName := strings.CutPrefix(f.What, fieldName(f)+" ")
	if !startsWithName {
		text = "– " + text
	}
	text = generalRules.ReplaceAllString(text, "")

	var notes []string
	switch f.Type {
	case "string", "object":
	case "list of strings", "list of objects":
		if !strings.HasPrefix(text, "lists ") {
			notes = append(notes, "list")
		}
	default:
		notes = append(notes, strings.TrimSuffix(f.Type, " of strings"))
	}
	if f.Required {
		notes = append(notes, "required")
	}

	words := strings.FieldsFunc(f.What, func(r rune) bool { return strings.ContainsRune(" ,;:", r) })
	isMentioned := func(value string) bool { return slices.Contains(words, value) || slices.Contains(words, value+".") }
	if slices.ContainsFunc(f.Values, func(value string) bool { return !isMentioned(value) }) {
		notes = append(notes, "values: "+strings.Join(f.Values, ", "))
	}
	if f.Default != nil {
		value := draft.InLine(f.Default)
		isDescribed := strings.Contains(f.What, "default is "+value) || strings.Contains(f.What, `is "`+value+`"`)
		if value != "false" && !isDescribed {
			notes = append(notes, "default "+value)
		}
	}

	if len(notes) > 0 {
		text = "(" + strings.Join(notes, "; ") + ") " + text
	}
	return " " + plainMarkdown(text)
}

// generalRules matches the phrases of descriptions that hold for all fields.
var generalRules = regexp.MustCompile(`,( and is)? relative to the cluster file|; none by default`)

// wrapListItem returns an item of a Markdown list, wrapped at 120 columns.
func wrapListItem(text string) string {
	var b strings.Builder
	line := "-"
	for word := range strings.FieldsSeq(text) {
		if utf8.RuneCountInString(line+" "+word) > 120 {
			b.WriteString(line + "\n")
			line = " "
		}
		line += " " + word
	}
	return b.String() + line + "\n"
}

// anchor returns the link anchor of a field's heading.
func anchor(field string) string { return strings.ToLower(strings.ReplaceAll(field, ".", "")) }

// plainMarkdown escapes the Markdown syntax in text.
func plainMarkdown(text string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "_", `\_`, "|", `\|`, "<", `\<`, "[", `\[`, "]", `\]`, "`",
		"\\`").Replace(text)
}

// exampleFile returns the first example cluster file in the reference.
func exampleFile(t *testing.T) string {
	t.Helper()
	for _, c := range readPage(t, clusterFilePage).fenced {
		if c.language == "yaml" {
			return c.text
		}
	}
	t.Fatalf("%s shows no cluster file", clusterFilePage)
	return ""
}

// Every complete cluster file in the manual is valid, and causes no warning.
func TestClusterFilesInTheManualAreValid(t *testing.T) {
	examples := 0
	for _, p := range pages(t) {
		for _, c := range p.fenced {
			if c.language != "yaml" || !strings.Contains(c.text, "kind: Cluster") {
				continue
			}
			examples++
			_, warnings, err := v1alpha1.ParseWithWarnings(p.path, []byte(c.text))
			if err != nil || len(warnings) > 0 {
				t.Errorf("%s, line %d: %v, warnings %v", p.path, c.line, err, warnings)
			}
		}
	}

	if examples == 0 {
		t.Error("no page shows a cluster file")
	}
}

// No excerpt of a cluster file in the manual has a refused value. Excerpts that need other hosts or fields are skipped.
func TestExcerptsInTheManualAreNotRefused(t *testing.T) {
	const start = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\n" +
		"hosts: [{name: m1, address: 198.18.0.11, roles: [control-plane, worker]}]\n"
	checked := 0
	for _, p := range pages(t) {
		for _, c := range p.fenced {
			review, err := v1alpha1.ReviewFile(nil, p.path, []byte(start+c.text))
			if c.language != "yaml" || err != nil {
				continue
			}
			checked++
			if len(review.Refusals) > 0 {
				t.Errorf("%s, line %d: %v", p.path, c.line, review.Refusals)
			}
		}
	}

	if checked < 20 {
		t.Errorf("only %d excerpts were checked", checked)
	}
}
