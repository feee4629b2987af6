package plan

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
)

// Sections holds the text of a plan in parts without headings, for formats that arrange them differently.
type Sections struct {
	// Totals is one line. It contains no text from users or hosts.
	Totals string
	// Problems lists unreachable hosts, findings other than warnings, and resources that cannot be applied.
	Problems string
	// Warnings lists every warning and every deleted object.
	Warnings string
	// Summary has a line for each step name, and Details has the changes of each host.
	Summary, Details string
}

// Sections renders the parts of the plan's text.
func (p *Plan) Sections(o TextOptions) (s Sections, err error) {
	t := &textWriter{o: o}
	render := func(p *Plan, parts ...func(*Plan)) string {
		var text strings.Builder
		t.w = &text
		for _, write := range parts {
			write(p)
		}
		return strings.TrimLeft(text.String(), "\n")
	}
	s = Sections{
		Totals:   render(p, t.summary),
		Problems: render(p, t.unreachableHosts) + render(p.withBlockedResources(), t.problems),
		Warnings: render(p, t.allWarnings),
		Summary:  render(p, t.stepRows),
		Details:  render(p, t.steps, t.notes),
	}
	return s, t.err
}

// unreachableHosts writes why the first few hosts are unreachable, and counts the others.
func (t *textWriter) unreachableHosts(p *Plan) {
	names := slices.DeleteFunc(slices.Clone(p.Hosts), func(name string) bool { return p.Missing[name] == "" })
	for i, name := range names {
		if i == maxNames {
			t.printf(red, "Also unreachable: %s\n", words.Join(names[i:], maxNames))
			break
		}
		t.unreachable(name, p.Missing[name])
	}
}

// withBlockedResources returns a copy of the plan with a finding for each resource that cannot be applied.
func (p *Plan) withBlockedResources() *Plan {
	extended := *p
	extended.Problems = slices.Clone(p.Problems)
	for i := range p.Steps {
		for _, r := range p.Steps[i].Blocked {
			extended.Problems = append(extended.Problems, Finding{Host: p.Steps[i].Host, Blocks: true,
				Message: fmt.Sprintf("%s cannot be applied: %s", r.Resource, r.Text)})
		}
	}
	return &extended
}

func (t *textWriter) allWarnings(p *Plan) {
	for _, d := range dangers(p, math.MaxInt) {
		t.printf(d.color, "%s\n", d)
	}
}
