package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// planWithDiffs returns a plan in which each host changes a file in its own way.
func planWithDiffs(hosts int, text string) *plan.Plan {
	p := &plan.Plan{}
	for i := range hosts {
		id := plan.StepID{Host: fmt.Sprint("w", i), Name: text}
		p.Hosts = append(p.Hosts, id.Host)
		p.Steps = append(p.Steps, plan.StepChange{Step: plan.Step{StepID: id}, ID: id, Changes: []plan.ResourceChange{{
			Resource: resource.ID{Kind: "file", Name: text}, Action: plan.Update,
			Changes: []resource.Change{{What: "content", Lines: []string{"-" + id.Host, "+" + text}}}}}})
	}
	return p
}

// markdownOf renders a plan, and also returns the lines that CommonMark does not read as part of a code block.
func markdownOf(t *testing.T, p *plan.Plan, warnings ...plan.Finding) (text, markup string) {
	t.Helper()
	text, err := PlanMarkdown("prod", p, warnings, false)
	if err != nil {
		t.Fatal(err)
	}

	inCode := false
	for line := range strings.Lines(strings.ReplaceAll(text, "\r", "\n")) {
		if trimmed := strings.TrimLeft(line, " "); strings.HasPrefix(trimmed, "```") && len(line)-len(trimmed) < 4 {
			inCode = !inCode
		} else if !inCode {
			markup += line
		}
	}

	if inCode {
		t.Fatalf("a code block is not closed:\n%s", text)
	}
	return text, markup
}

func FuzzMarkdownKeepsUserTextInCodeBlocks(f *testing.F) {
	for _, seed := range []string{"\n```\n@team", "\r```\r</details>", "\n   ````\n# title", "\n\x1b```\n<img>"} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		markupWith := func(text string) string {
			p := planWithDiffs(1, text)
			p.Missing = map[string]string{"w0": text}
			p.Problems = []plan.Finding{{Severity: plan.Error, Message: text}, {Severity: plan.Risky, Message: text}}
			p.Steps[0].Changes[0].Changes[0].Removes = []resource.Subject{{Kind: resource.SubjectChart, Name: text}}
			_, markup := markdownOf(t, p, plan.Finding{Message: text})
			return markup
		}
		if got, want := markupWith("x"+text[:min(len(text), 1000)]), markupWith("x"); got != want {
			t.Errorf("the text %q changes the markup to\n%s\nwant\n%s", text, got, want)
		}
	})
}

func TestMarkdownCutsDetailsButNoWarnings(t *testing.T) {
	for warnings, fits := range map[int]bool{100: true, 1500: false} {
		p := planWithDiffs(5000, "settings")
		last := &p.Steps[len(p.Steps)-1]
		last.Changes[0].Action = plan.Remove
		last.Blocked = []plan.Remark{{Text: "the disk is read-only"}}
		p.Graph = []plan.Step{{Disruption: plan.Disruption{Leaves: "old1"}}}
		want := []string{"settings is removed", "the disk is read-only", "host old1", "from the file", "Omitted to fit"}
		for i := range warnings {
			message := fmt.Sprintf("all data in the volume number %d will be lost", i)
			p.Problems = append(p.Problems, plan.Finding{Severity: plan.Risky, Message: message})
			want = append(want, message)
		}

		text, _ := markdownOf(t, p, plan.Finding{Message: "from the file"})
		if (len(text) <= MaxComment) != fits || strings.Contains(text, "</details>") != fits {
			t.Errorf("with %d warnings, the comment has %d bytes", warnings, len(text))
		}
		for _, part := range want {
			if !strings.Contains(text, part) {
				t.Fatalf("with %d warnings, the comment lacks %q", warnings, part)
			}
		}
	}
}
