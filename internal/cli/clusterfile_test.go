package cli

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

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

// reference renders all fields as Markdown, with one table for the top level and one for each nested object. Objects of
// the same type share a table.
func reference(t *testing.T, s explain.Schema) string {
	t.Helper()
	var b strings.Builder
	// first maps the text of a table to the least nested object with those fields, so that identical tables are printed
	// once.
	first := map[string]string{}
	var section func(path string)
	section = func(path string) {
		f, err := s.Find(path)
		if err != nil {
			t.Fatal(err)
		}
		if path == "" {
			b.WriteString("## All fields\n\n")
		} else {
			fmt.Fprintf(&b, "\n### %s\n\n", path)
		}

		var rows strings.Builder
		var deeper []string
		for _, sub := range f.Fields {
			name := sub.Field[strings.LastIndex(sub.Field, ".")+1:]
			inside, err := s.Find(sub.Field)
			if err != nil {
				t.Fatal(err)
			}
			if len(inside.Fields) > 0 {
				deeper = append(deeper, sub.Field)
				name = fmt.Sprintf("[%s](#%s)", name, anchor(sub.Field))
			}

			holds := sub.Type
			if sub.Required {
				holds += ", required"
			}
			if len(sub.Values) > 0 {
				holds += ": " + strings.Join(sub.Values, ", ")
			}
			fmt.Fprintf(&rows, "| %s | %s | %s | %s |\n", name, plainMarkdown(holds), plainMarkdown(defaultColumn(sub)),
				plainMarkdown(sub.What))
		}

		fields := strings.ReplaceAll(rows.String(), "](#"+anchor(path), "") // without the links, which always differ
		same, shared := first[fields]
		if shared && same != path && strings.Count(same, ".") <= strings.Count(path, ".") {
			fmt.Fprintf(&b, "Same fields as [%s](#%s).\n", same, anchor(same))
			return
		}

		first[fields] = path
		b.WriteString("| Field | Type | Default | Description |\n| --- | --- | --- | --- |\n" + rows.String())
		for _, sub := range deeper {
			section(sub)
		}
	}

	section("")
	// Discard the output of the first pass, which only chose the objects under which the shared tables appear.
	b.Reset()
	section("")
	return b.String()
}

// defaultColumn returns the Default cell of a field in the reference page. If the default depends on other fields, the
// cell refers to the description.
func defaultColumn(f explain.Field) string {
	switch {
	case f.Default != nil:
		return draft.InLine(f.Default)
	case f.Type != "object" && describesDefault.MatchString(f.What):
		return "see description"
	}
	return ""
}

var describesDefault = regexp.MustCompile(`(?i)by default|the default (is|comes|covers|policy)|if it is unset`)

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
