package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// overview writes the summary of a plan: one line per step name, with its hosts and number of changes, so its length
// does not depend on the number of hosts. A user in a hurry reads only this and the warnings.
func (t *planWriter) overview(p *plan.Plan) {
	if p.Counts().Hosts == 0 {
		return
	}
	t.printf(bold, "\nSummary\n")
	t.stepRows(p)
}

// stepRows writes an aligned line for each step name, with its hosts and number of changes, and explains rolling
// changes if there are any.
func (t *planWriter) stepRows(p *plan.Plan) {
	steps, _ := t.visible(p)
	rows := byStep(steps)
	var nameWidth, hostsWidth int
	for _, r := range rows {
		nameWidth = max(nameWidth, utf8.RuneCountInString(r.name))
		hostsWidth = max(hostsWidth, utf8.RuneCountInString(r.hostsText(p)))
	}

	for _, r := range rows {
		t.printf("", "  %-*s  %-*s  %s\n", nameWidth, r.name, hostsWidth, r.hostsText(p), r.changesText())
	}
	if slices.ContainsFunc(rows, (*stepRow).rolls) {
		t.rollout(p)
	}
}

// rollout explains the rows of the summary that are marked as rolling.
func (t *planWriter) rollout(p *plan.Plan) {
	var limits []string
	for _, g := range p.Groups {
		if slices.ContainsFunc(p.Steps, func(s plan.StepChange) bool { return s.Rollout == g.Name && s.Rolls() }) {
			limits = append(limits, fmt.Sprintf("%d of the %s", g.AtOnce, g.Name))
		}
	}
	t.printf("", "  Rolling changes reach one host first, then %s at a time.\n", strings.Join(limits, " and "))
}

// warnings writes the destructive changes, and problems outside Kubewright's control, which even a plan without changes
// can have. Unless all is true, the list is cut to fit on a screen.
func (t *planWriter) warnings(p *plan.Plan, all bool) {
	risks := p.Risks(maxNames)
	if len(risks) == 0 {
		return
	}
	t.printf(bold, "\nWarnings\n")

	for i, risk := range risks {
		// A single remaining warning takes no more space than the line that would count it.
		if more := len(risks) - i; !all && i >= maxWarnings && more > 1 {
			where := "--full shows all"
			if t.o.Notes { // --full is set, and this is the repetition at the end of the plan
				where = "see the full list above"
			}
			t.printf(colorOf(risk.Impact), "  %d more; %s\n", more, where)
			break
		}
		t.message(colorOf(risk.Impact), "  "+riskText(risk))
	}
}

// maxWarnings is the number of warnings shown without --full.
const maxWarnings = 12

// stepRow is one line of the summary: the changes of a step, added up over all hosts.
type stepRow struct {
	name                              string
	hosts                             []string
	create, update, remove, unhealthy int
	rolling                           int // number of hosts that take turns
}

func (r *stepRow) rolls() bool { return r.rolling > 1 }

// byStep adds up the steps of all hosts into one summary row for each step name, in the order of the plan. It omits
// steps without work.
func byStep(steps []*plan.StepChange) []*stepRow {
	rows := map[plan.Key]*stepRow{}
	var order []*stepRow
	for _, s := range steps {
		if !s.HasWork() {
			continue
		}
		r := rows[s.Key()]
		if r == nil {
			r = &stepRow{name: stepname.Display(string(s.Key()))}
			rows[s.Key()] = r
			order = append(order, r)
		}

		r.hosts = append(r.hosts, cmp.Or(s.Subject(), wholeCluster))
		create, update, remove := s.Tally()
		r.create += create
		r.update += update
		r.remove += remove
		if len(s.Changes) == 0 { // its only work is to wait for failing probes
			r.unhealthy++
		}
		if s.Rolls() {
			r.rolling++
		}
	}
	return order
}

// hostsText returns the row's hosts, or their number if there are many.
func (r *stepRow) hostsText(p *plan.Plan) string {
	switch {
	case len(r.hosts) > 1 && len(r.hosts) == len(p.Hosts):
		return fmt.Sprintf("all %d hosts", len(r.hosts))
	case len(hostrange.Ranges(r.hosts)) > maxNames:
		return words.Count(len(r.hosts), "host")
	}
	return hostrange.Format(r.hosts)
}

// changesText lists the counts of the row that are not zero, as in "2 to create, 1 to change, rolling".
func (r *stepRow) changesText() string {
	var all []string
	for _, kind := range []struct {
		count int
		label string
	}{{r.create, "to create"}, {r.update, "to change"}, {r.remove, "to remove"},
		{r.unhealthy, "unhealthy (apply waits for recovery)"}} {
		if kind.count > 0 {
			all = append(all, fmt.Sprintf("%d %s", kind.count, kind.label))
		}
	}

	if r.rolls() {
		all = append(all, "rolling")
	}
	return strings.Join(all, ", ")
}

func riskText(r *plan.Risk) string {
	return plan.Finding{Host: HostList(r.Hosts), Message: r.Message}.String()
}

func colorOf(impact plan.Impact) string {
	return map[plan.Impact]string{plan.Severe: red, plan.Disruptive: yellow}[impact]
}
