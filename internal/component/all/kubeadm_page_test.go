package all_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
)

// differencesPage is the manual page that lists the differences from kubeadm. Everything after its marker line is
// generated from the table of expected differences.
const (
	differencesPage = "../../../docs/reference/kubeadm-differences.md"
	generated       = "<!-- From here on"
)

// The manual page must match the table of differences from kubeadm. TestLikeKubeadm checks that the table is accurate.
func TestKubeadmDifferencesPage(t *testing.T) {
	content, err := os.ReadFile(differencesPage)
	if err != nil {
		t.Fatal(err)
	}
	head, _, found := strings.Cut(string(content), generated)
	if !found {
		t.Fatalf("%s has no line %q", differencesPage, generated)
	}

	want := head + generated +
		", this page is generated from the table in internal/component/all/kubeadm_differences_test.go: go test " +
		"./internal/component/all -run TestKubeadmDifferencesPage -update -->\n" +
		// The manual uses only IP addresses that are reserved for documentation.
		strings.ReplaceAll(inMarkdown(deliberate()), "10.0.0.", "192.0.2.")
	if plantest.Updating() {
		if err := os.WriteFile(differencesPage, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}

	if string(content) != want {
		t.Errorf("%s does not match the table; go test -update rewrites it:\n%s", differencesPage,
			strings.Join(resource.UnmaskedDiff(string(content), want), "\n"))
	}
}

// inMarkdown renders the table of differences from kubeadm, with one row for each reason: first the differing fields,
// then the files and objects that only one tool creates.
func inMarkdown(table []difference) string {
	var b strings.Builder
	b.WriteString("\n## Different fields\n\n| File or object | Field | kubeadm | Kubewright | Why |\n" +
		"| --- | --- | --- | --- | --- |\n")
	fields := lists.Filter(table, func(d difference) bool { return d.field != "" })
	for _, same := range lists.Group(fields, func(d difference) string { return d.why }) {
		var places []string
		for _, group := range lists.Group(same, func(d difference) string { return d.of }) {
			places = append(places, strings.ReplaceAll(group[0].of, "*", `\*`))
		}

		var names, theirs, ours []string
		values := func(d difference) [3]string { return [3]string{d.field, d.kubeadm, d.ours} }
		for _, group := range lists.Group(same, values) {
			names = append(names, code(group[0].field))
			theirs = append(theirs, code(group[0].kubeadm))
			ours = append(ours, code(group[0].ours))
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", strings.Join(places, ", "), strings.Join(names, "<br>"),
			strings.Join(theirs, "<br>"), strings.Join(ours, "<br>"), same[0].why)
	}

	list := func(title string, only func(d difference) bool) {
		names := map[string][]string{}
		var whys []string
		for _, d := range table {
			if d.field == "" && only(d) {
				if names[d.why] == nil {
					whys = append(whys, d.why)
				}
				names[d.why] = append(names[d.why], code(d.of))
			}
		}

		if len(whys) == 0 {
			return
		}
		fmt.Fprintf(&b, "\n## %s\n\n| What | Why |\n| --- | --- |\n", title)
		for _, why := range whys {
			fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(names[why], ", "), why)
		}
	}

	list("Created only by Kubewright", func(d difference) bool { return d.kubeadm == "" })
	list("Created only by kubeadm", func(d difference) bool { return d.ours == "" })
	return b.String()
}

// code formats a value as code in a Markdown table, or as a dash if it is empty.
func code(value string) string {
	switch value {
	case "":
		return "–"
	case anyValue:
		return value
	}
	return "`" + strings.ReplaceAll(value, "|", `\|`) + "`"
}
