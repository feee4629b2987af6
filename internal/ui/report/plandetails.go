package report

import (
	"cmp"
	"strings"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// wholeCluster stands in for the hosts of a step that changes only the cluster's objects.
const wholeCluster = "cluster"

// visible returns the steps to show, and the number of changes in the others. Bookkeeping is hidden unless it has a
// problem or is all that the plan does.
func (t *planWriter) visible(p *plan.Plan) (steps []*plan.StepChange, hidden int) {
	var records []*plan.StepChange
	for i := range p.Steps {
		switch s := &p.Steps[i]; {
		case len(s.Unknown)+len(s.Blocked)+len(s.Unhealthy) > 0:
			steps = append(steps, s)
		case !s.HasWork():
		case !t.o.Notes && stepname.IsBookkeeping(s.Name):
			records = append(records, s)
			hidden += len(s.Changes)
		default:
			steps = append(steps, s)
		}
	}

	if len(steps) == 0 {
		return records, 0
	}
	return steps, hidden
}

// entry is one change of a step on one host, or the step's obstacles.
type entry struct {
	entryText
	host  string
	write func(*planWriter)
}

// entryText is equal for entries that are printed once for all their hosts.
type entryText struct {
	step, text          string
	application, masked bool
}

// entries returns the details of a plan. Those of three or more hosts that differ only in the host's name are masked.
func (t *planWriter) entries(p *plan.Plan) (all []*entry) {
	steps, _ := t.visible(p)
	texts := map[string]string{} // thousands of hosts share one copy of a file's text
	for _, s := range steps {
		name := stepname.Display(string(s.Key()))
		host := s.Subject()
		add := func(write func(*planWriter)) {
			var b strings.Builder
			if write(&planWriter{w: &b, o: planOptions{Lines: t.o.Lines, Notes: t.o.Notes}}); b.Len() > 0 {
				text := cmp.Or(texts[b.String()], b.String())
				texts[text] = text
				key := entryText{step: name, text: text, application: s.Application != ""}
				all = append(all, &entry{key, host, write})
			}
		}

		for _, r := range s.Changes {
			if s.Application != "" && r.Action != plan.Remove {
				add(func(w *planWriter) { w.applicationChange(r) })
			} else {
				add(func(w *planWriter) { w.change(r) })
			}
		}
		add(func(w *planWriter) { w.obstacles(s) })
	}

	single := lists.Filter(groupEntries(all), func(same []*entry) bool { return len(same) == 1 })
	mask := func(one []*entry) entryText {
		e := one[0]
		return entryText{e.step, hostrange.Message{Host: e.host, Text: e.text}.Masked(), e.application, true}
	}

	for _, similar := range lists.Group(single, mask) {
		for _, one := range similar {
			if len(similar) > 2 {
				one[0].entryText = mask(one)
			}
		}
	}
	return all
}

func groupEntries(all []*entry) [][]*entry {
	return lists.Group(all, func(e *entry) entryText { return e.entryText })
}

// steps writes the details: each change once, in a section for the hosts that share it.
func (t *planWriter) steps(p *plan.Plan) {
	title := func(same []*entry) string {
		hosts := cmp.Or(hostrange.Format(lists.Map(same, func(e *entry) string { return e.host })), wholeCluster)
		if same[0].application {
			hosts += " (" + stepname.Applications + ", after the cluster's own steps)"
		}
		return hosts
	}

	for _, section := range lists.Group(groupEntries(t.entries(p)), title) {
		t.printf(bold, "\n%s\n", title(section[0]))
		for i, same := range section {
			e := same[0]
			if i == 0 || e.step != section[i-1][0].step {
				t.printf("", "  %s\n", e.step)
			}
			if e.masked {
				t.masked = e.host
			}
			e.write(t)
			t.masked = ""
		}
	}
}
