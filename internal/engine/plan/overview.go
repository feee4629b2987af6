package plan

import (
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/resource"
)

// overview writes the summary of a plan: one line per step name, with its hosts and number of changes, so its length
// does not depend on the number of hosts. A user in a hurry reads only this and the warnings.
func (t *textWriter) overview(p *Plan) {
	if p.Counts().Hosts == 0 {
		return
	}
	t.printf(bold, "\nSummary\n")
	t.stepRows(p)
}

func (t *textWriter) stepRows(p *Plan) {
	rows := byStep(p)
	var names, hosts int // column widths
	for _, r := range rows {
		names, hosts = max(names, utf8.RuneCountInString(r.name)), max(hosts, utf8.RuneCountInString(r.hostsText(p)))
	}
	for _, r := range rows {
		t.printf("", "  %-*s  %-*s  %s\n", names, r.name, hosts, r.hostsText(p), r.changesText())
	}
	if slices.ContainsFunc(rows, (*stepRow).rolls) {
		t.rollout(p)
	}
}

// warnings writes the destructive changes, and problems outside Kubewright's control, which even a plan without changes
// can have. Unless all is true, the list is cut to fit on a screen.
func (t *textWriter) warnings(p *Plan, all bool) {
	careful := dangers(p, maxNames)
	if len(careful) == 0 {
		return
	}
	t.printf(bold, "\nWarnings\n")
	for i, d := range careful {
		if more := len(careful) - i; !all && i >= maxDangers && more > 1 {
			where := "--full shows all"
			if t.o.Notes {
				where = "see the full list above"
			}
			t.printf(d.color, "  %d more; %s\n", more, where)
			break
		}
		t.printf(d.color, "  %s\n", d)
	}
}

// maxDangers is the number of warnings shown without --full.
const maxDangers = 12

// stepRow is one line of the summary: the changes of a step, added up over all hosts.
type stepRow struct {
	name                              string
	hosts                             []string
	create, update, remove, unhealthy int
	rolling                           int // number of hosts that take turns
}

func (r *stepRow) rolls() bool { return r.rolling > 1 }

func byStep(p *Plan) []*stepRow {
	rows := map[string]*stepRow{}
	var order []*stepRow
	for i := range p.Steps {
		s := &p.Steps[i]
		if !s.HasWork() {
			continue
		}
		r := rows[s.Name]
		if r == nil {
			r = &stepRow{name: stepname.Display(s.Name)}
			rows[s.Name] = r
			order = append(order, r)
		}
		r.hosts = append(r.hosts, s.Host)
		create, update, remove := s.tally()
		r.create, r.update, r.remove = r.create+create, r.update+update, r.remove+remove
		if len(s.Changes) == 0 {
			r.unhealthy++
		}
		if s.Rolls() {
			r.rolling++
		}
	}
	return order
}

// hostsText returns the row's hosts, or their number if there are many.
func (r *stepRow) hostsText(p *Plan) string {
	switch {
	case len(r.hosts) > 1 && len(r.hosts) == len(p.Hosts):
		return fmt.Sprintf("all %d hosts", len(r.hosts))
	case len(r.hosts) > 5:
		return words.Count(len(r.hosts), "host")
	}
	return strings.Join(r.hosts, ", ")
}

func (r *stepRow) changesText() string {
	var all []string
	for _, n := range []struct {
		n    int
		what string
	}{{r.create, "to create"}, {r.update, "to change"}, {r.remove, "to remove"},
		{r.unhealthy, "unhealthy (apply waits for recovery)"}} {
		if n.n > 0 {
			all = append(all, fmt.Sprintf("%d %s", n.n, n.what))
		}
	}
	if r.rolls() {
		all = append(all, "rolling")
	}
	return strings.Join(all, ", ")
}

// danger is a destructive or disruptive change, with the hosts that it affects.
type danger struct {
	what, color string
	hosts       []string
}

func (d *danger) String() string {
	return Finding{Host: words.Join(d.hosts, maxNames), Message: d.what}.String()
}

// describeDisruption describes the effect of a disruptive change in terms that users know: for example, it names the
// static Pod instead of its manifest file.
func describeDisruption(id resource.ID, c resource.Change) string {
	what := id.String()
	switch id.Kind {
	case "file": // the only disruptive files are static Pod manifests
		what = "static Pod " + strings.TrimSuffix(path.Base(id.Name), ".yaml")
	case "pod-restart", "pod-inputs":
		what = "static Pod " + id.Name
	case "static-pods-gone":
		what, c.Action = "static Pod "+c.What, resource.Stop
	case "resolver-copies":
		what = id.Name
	case "unit-stopped", "unit-inputs":
		what = "unit " + id.Name
	case "object": // the only disruptive objects are workloads with a changed Pod template
		how := " by a rolling update"
		if strings.HasPrefix(id.Name, "DaemonSet ") {
			how = ", node by node"
		}
		return fmt.Sprintf("Pods of %s are replaced%s", id.Name, how)
	case "node-absent":
		return fmt.Sprintf("Node %s is deleted", id.Name)
	}
	switch {
	case c.Action == resource.Stop:
		what += " stops"
	case c.What == resource.WhatRestart || c.What == resource.WhatContent:
		what += " restarts"
	default:
		return fmt.Sprintf("%s: %s", id, c)
	}
	if c.Why != "" {
		what += " (" + c.Why + ")"
	}
	return what
}

// warningColor returns the color for a disruptive change or a removal: red if data is lost or Pods are evicted, yellow
// if something running stops, and none if only Kubewright used the resource.
func warningColor(id resource.ID, a Verb) string {
	switch {
	case id.Kind == "drain" || id.Kind == "host":
		return red
	case a == Remove && id.Kind != "unit":
		return ""
	}
	return yellow
}

// dangers returns the warnings of a plan: first explicit warnings and data loss, then temporary or permanent stops,
// then other removals. Identical warnings for several hosts are merged. Each names at most maxDeleted objects.
func dangers(p *Plan, maxDeleted int) []*danger {
	groups := map[string]Group{}
	for _, g := range p.Groups {
		groups[g.Name] = g
	}
	known, listed := map[string]*danger{}, map[Warning]bool{}
	var all []*danger
	add := func(color, host, what string) {
		d := known[what]
		if d == nil {
			d = &danger{what: what, color: color}
			known[what] = d
			all = append(all, d)
		}
		if w := (Warning{host, what}); host != "" && !listed[w] {
			listed[w], d.hosts = true, append(d.hosts, host)
		}
	}
	for _, q := range p.Problems {
		if q.Warning {
			host := q.Host
			q.Host = ""
			add(red, host, q.String())
		}
	}
	for i := range p.Steps {
		s := &p.Steps[i]
		deleted := lists.Map(s.deletions(), func(t target) string { return t.object })
		if len(deleted) > 0 {
			add(red, "", stepname.Display(s.Name)+": deletes "+words.Join(deleted, min(len(deleted), maxDeleted)))
		}
		for _, e := range s.restarts() {
			add(yellow, s.Host, fmt.Sprintf("%s is failing; %s", e.Probe, e))
		}
		for _, r := range s.Changes {
			color := warningColor(r.Resource, r.Action)
			switch {
			case r.Resource.Kind == "host":
				add(color, s.Host, "all cluster data on the host is deleted")
				continue
			case r.Action == Remove:
				what := fmt.Sprintf("%s is removed", r.Resource)
				if len(r.Changes) > 0 && r.Changes[0].Why != "" {
					what, color = what+" ("+r.Changes[0].Why+")", yellow
				}
				add(color, s.Host, what)
				continue
			}
			host := s.Host
			if ofCluster(r.Resource) {
				host = "" // the host only applies the change and is not affected by it
			}
			for _, c := range r.Changes {
				if !c.Disturbs || s.Application != "" {
					continue
				}
				at := ""
				if g, ok := groups[s.Group]; ok && len(g.Members) > 1 {
					at = fmt.Sprintf(", on %d of the %s at a time", g.AtOnce, g.Name)
				}
				add(color, host, describeDisruption(r.Resource, c)+at)
			}
		}
		for _, o := range s.ExpectedOutages() {
			if o.SideEffect != "" {
				add(yellow, s.Host, o.SideEffect)
			}
		}
	}
	colors := []string{red, yellow, ""}
	slices.SortStableFunc(all,
		func(a, b *danger) int { return slices.Index(colors, a.color) - slices.Index(colors, b.color) })
	return all
}

// Warning is a warning in JSON output. The host is empty if it concerns the whole cluster.
type Warning struct {
	Host    string `json:"host,omitempty"`
	Message string `json:"message"`
}

// Warnings returns everything that the text of the plan shows as a warning, a problem or a note with a remedy.
func (p *Plan) Warnings() (all []Warning) {
	for _, d := range dangers(p, math.MaxInt) {
		if len(d.hosts) == 0 {
			all = append(all, Warning{Message: d.what})
		}
		for _, host := range d.hosts {
			all = append(all, Warning{host, d.what})
		}
	}
	for _, f := range p.Problems {
		if host := f.Host; !f.Warning && !f.harmless() {
			f.Host = ""
			all = append(all, Warning{host, f.String()})
		}
	}
	return all
}
