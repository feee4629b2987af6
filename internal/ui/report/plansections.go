package report

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// planSections holds the text of a plan in parts without headings, for formats that arrange them differently.
type planSections struct {
	// Totals is one line. It contains no text from users or hosts.
	Totals string
	// Problems lists unreachable hosts, findings other than warnings, and resources that cannot be applied.
	Problems string
	// Warnings lists every warning and every deleted object.
	Warnings string
	// Summary has a line for each step name, and Details has the changes of each host.
	Summary, Details string
}

// sectionsOf renders each part of a plan's text as a separate string, without headings.
func sectionsOf(p *plan.Plan, o planOptions) (s planSections, err error) {
	t := &planWriter{o: o}
	// render returns what the parts, which are methods of t, write about a plan.
	render := func(p *plan.Plan, parts ...func(*plan.Plan)) string {
		var text strings.Builder
		t.w = &text
		for _, write := range parts {
			write(p)
		}
		return strings.TrimLeft(text.String(), "\n")
	}

	s = planSections{
		Totals:   render(p, t.summary),
		Problems: render(p, t.firstMissingHosts) + render(withBlockedResources(p), t.problems),
		Warnings: render(p, t.allWarnings),
		Summary:  render(p, t.stepRows),
		Details:  render(p, t.steps, t.notes),
	}
	return s, t.err
}

// firstMissingHosts is like missingHosts, but writes only the first few causes.
func (t *planWriter) firstMissingHosts(p *plan.Plan) {
	for _, line := range words.Truncate(p.DescribeMissing(), maxNames) {
		t.printf(red, "Problem: %s\n", line)
	}
}

// withBlockedResources returns a copy of the plan with a finding for each resource that cannot be applied.
func withBlockedResources(p *plan.Plan) *plan.Plan {
	extended := *p
	extended.Problems = slices.Clone(p.Problems)
	for i := range p.Steps {
		for _, r := range p.Steps[i].Blocked {
			extended.Problems = append(extended.Problems, plan.Finding{Host: p.Steps[i].Host, Severity: plan.Error,
				Message: fmt.Sprintf("%s cannot be applied: %s", kinds.Display(r.Resource), r.Text)})
		}
	}
	return &extended
}

func (t *planWriter) allWarnings(p *plan.Plan) {
	for _, d := range p.Risks(math.MaxInt) {
		t.printf(colorOf(d.Impact), "%s\n", riskText(d))
	}
}
