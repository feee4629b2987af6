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

// visible returns the steps to show, and the number of changes in the hidden steps. A bookkeeping step, which only
// writes Kubewright's internal records, is hidden unless it has a problem, --full is set, or no other step is shown.
func (t *planWriter) visible(p *plan.Plan) (steps []*plan.StepChange, hidden int) {
	var bookkeeping []*plan.StepChange
	for i := range p.Steps {
		switch s := &p.Steps[i]; {
		case len(s.Unknown)+len(s.Blocked)+len(s.Unhealthy) > 0: // a step with a problem is always shown
			steps = append(steps, s)
		case !s.HasWork(): // nothing to show
		case !t.o.Notes && stepname.IsBookkeeping(s.Name):
			bookkeeping = append(bookkeeping, s)
			hidden += len(s.Changes)
		default:
			steps = append(steps, s)
		}
	}

	if len(steps) == 0 {
		return bookkeeping, 0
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

// entries returns the details of a plan: an entry for each change of a step on a host, and one for the step's
// obstacles. Entries with equal text are later printed once, so it masks host names where that makes entries equal.
func (t *planWriter) entries(p *plan.Plan) (all []*entry) {
	steps, _ := t.visible(p)
	interned := map[string]string{} // thousands of hosts share one copy of a file's text
	for _, s := range steps {
		name := stepname.Display(string(s.Key()))
		host := s.Subject()
		// add renders an entry without colors to get the text by which it is grouped. It omits an empty entry.
		add := func(write func(*planWriter)) {
			var b strings.Builder
			write(&planWriter{w: &b, o: planOptions{Lines: t.o.Lines, Notes: t.o.Notes}})
			if b.Len() > 0 {
				text := cmp.Or(interned[b.String()], b.String())
				interned[text] = text
				key := entryText{step: name, text: text, application: s.Application != ""}
				all = append(all, &entry{entryText: key, host: host, write: write})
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

	maskHostNames(all)
	return all
}

// maskHostNames finds three or more entries that differ only in the name of their host, and replaces that name with a
// placeholder, so that they become equal.
func maskHostNames(all []*entry) {
	// Only entries that equal no other entry are candidates for the placeholder. Each is a group of one.
	unique := lists.Filter(groupEntries(all), func(same []*entry) bool { return len(same) == 1 })
	mask := func(group []*entry) entryText {
		e := group[0]
		text := hostrange.Message{Host: e.host, Text: e.text}.Masked()
		return entryText{step: e.step, text: text, application: e.application, masked: true}
	}

	for _, similar := range lists.Group(unique, mask) {
		if len(similar) < 3 {
			continue
		}
		for _, group := range similar {
			group[0].entryText = mask(group)
		}
	}
}

func groupEntries(all []*entry) [][]*entry {
	return lists.Group(all, func(e *entry) entryText { return e.entryText })
}

// steps writes the details: each change once, in a section for the hosts that share it.
func (t *planWriter) steps(p *plan.Plan) {
	title := func(equalEntries []*entry) string {
		hosts := cmp.Or(hostrange.Format(lists.Map(equalEntries, func(e *entry) string { return e.host })),
			wholeCluster)
		if equalEntries[0].application {
			hosts += " (" + stepname.Applications + ", after the cluster's own steps)"
		}
		return hosts
	}

	for _, section := range lists.Group(groupEntries(t.entries(p)), title) {
		t.printf(bold, "\n%s\n", title(section[0]))
		for i, equalEntries := range section {
			e := equalEntries[0]
			startsStep := i == 0 || e.step != section[i-1][0].step
			if startsStep {
				t.printf("", "  %s\n", e.step)
			}
			if e.masked {
				t.masked = e.host // while it writes this entry, printf replaces the host's name
			}
			e.write(t)
			t.masked = ""
		}
	}
}
