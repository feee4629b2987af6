package plan

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/kubewright/kubewright/internal/resource"
)

// overview is the summary of a plan, on a few lines, whatever the number of hosts: by step what is done to how many.
// Who is tired reads this and the warnings, and no more.
func (t *textWriter) overview(p *Plan) {
	if p.Counts().Hosts == 0 {
		return
	}
	t.printf(bold, "\nSummary\n")
	rows := byStep(p)
	var names, hosts int // columns
	for _, r := range rows {
		names, hosts = max(names, utf8.RuneCountInString(r.name)), max(hosts, utf8.RuneCountInString(r.on(p)))
	}
	for _, r := range rows {
		t.printf("", "  %-*s  %-*s  %s\n", names, r.name, hosts, r.on(p), r.does())
	}
}

// warnings are destructive changes, and, of a plan that changes nothing, too, what is wrong with something that is not
// Kubewright's to change. Unless all of them are wanted, they are as many as a screen has room for.
func (t *textWriter) warnings(p *Plan, all bool) {
	careful := dangers(p)
	if len(careful) == 0 {
		return
	}
	t.printf(bold, "\nWarnings\n")
	for i, d := range careful {
		if more := len(careful) - i; !all && i >= maxDangers && more > 1 {
			where := "--full shows all"
			if t.o.Notes {
				where = "all are above"
			}
			t.printf(d.color, "  %d more; %s\n", more, where)
			break
		}
		who := some(d.hosts)
		if who != "" {
			who += ": "
		}
		t.printf(d.color, "  %s%s\n", who, d.what)
	}
}

// maxDangers are shown at most, unless all are wanted.
const maxDangers = 12

// stepRow is what a step does, on all hosts that have it.
type stepRow struct {
	name                              string
	hosts                             []string
	create, update, remove, unhealthy int
}

func byStep(p *Plan) []*stepRow {
	rows := map[string]*stepRow{}
	var order []*stepRow
	for i := range p.Steps {
		s := &p.Steps[i]
		if !s.Work() {
			continue
		}
		r := rows[s.Name]
		if r == nil {
			r = &stepRow{name: s.Name}
			rows[s.Name] = r
			order = append(order, r)
		}
		r.hosts = append(r.hosts, s.Host)
		for _, c := range s.Changes {
			switch c.Action {
			case Create:
				r.create++
			case Update:
				r.update++
			case Remove:
				r.remove++
			}
		}
		if len(s.Changes) == 0 {
			r.unhealthy++
		}
	}
	return order
}

// on are the hosts of a row.
func (r *stepRow) on(p *Plan) string {
	switch {
	case len(r.hosts) > 1 && len(r.hosts) == len(p.Hosts):
		return fmt.Sprintf("all %d hosts", len(r.hosts))
	case len(r.hosts) > 5:
		return plural(len(r.hosts), "host")
	}
	return strings.Join(r.hosts, ", ")
}

func (r *stepRow) does() string {
	var all []string
	for _, n := range []struct {
		n    int
		what string
	}{{r.create, "to create"}, {r.update, "to change"}, {r.remove, "to remove"},
		{r.unhealthy, "to wait for: unhealthy"}} {
		if n.n > 0 {
			all = append(all, fmt.Sprintf("%d %s", n.n, n.what))
		}
	}
	return strings.Join(all, ", ")
}

// danger is a destructive change, and the hosts that it is about.
type danger struct {
	what, color string
	hosts       []string
}

// does says what a change that disrupts does to what runs, by the names that users know it by: a Pod, and not the file
// that the kubelet runs it from.
func does(id resource.ID, c resource.Change) string {
	what := id.String()
	switch id.Kind {
	case "file": // of files, only manifests of static Pods disrupt
		what = "static Pod " + strings.TrimSuffix(path.Base(id.Name), ".yaml")
	case "pod-restart":
		what = "static Pod " + id.Name
	case "static-pods-gone":
		what = "static Pod " + c.What
	case "unit-stopped":
		what = "unit " + id.Name
	case "object": // of objects, only templates of Pods disrupt
		how := " by a rolling update"
		if strings.HasPrefix(id.Name, "DaemonSet ") {
			how = ", node by node"
		}
		return fmt.Sprintf("Pods of %s are replaced%s", id.Name, how)
	case "node-absent":
		return fmt.Sprintf("Node %s is deleted", id.Name)
	}
	switch {
	case c.New == "inactive":
		what += " stops"
	case c.What == "restart" || c.What == "content":
		what += " restarts"
	default:
		return fmt.Sprintf("%s: %s", id, c)
	}
	if c.Why != "" {
		what += " (" + c.Why + ")"
	}
	return what
}

// alarm is the colour of what happens to a resource that disrupts or goes: red if something is lost or Pods are
// evicted, yellow if something that runs stops, and none if only Kubewright itself had a use for it.
func alarm(id resource.ID, a Action) string {
	switch {
	case id.Kind == "drain" || id.Kind == "host":
		return red
	case a == Remove && id.Kind != "unit":
		return ""
	}
	return yellow
}

// dangers are what is said to be one, then what is lost, what stops, for a moment or for good, and what goes; the same
// on several hosts once.
func dangers(p *Plan) []*danger {
	groups := map[string]Group{}
	for _, g := range p.Groups {
		groups[g.Name] = g
	}
	known := map[string]*danger{}
	var all []*danger
	add := func(color, host, what string) {
		d := known[what]
		if d == nil {
			d = &danger{what: what, color: color}
			known[what] = d
			all = append(all, d)
		}
		if host != "" && !slices.Contains(d.hosts, host) {
			d.hosts = append(d.hosts, host)
		}
	}
	for _, q := range p.Problems {
		if q.Careful {
			host := q.Host
			q.Host = ""
			add(red, host, q.String())
		}
	}
	for i := range p.Steps {
		s := &p.Steps[i]
		for _, r := range s.Changes {
			color := alarm(r.Resource, r.Action)
			switch {
			case r.Resource.Kind == "host":
				add(color, s.Host, "all that the cluster stored there is lost")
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
			if s.ofCluster(r.Resource) {
				host = "" // that is only where it is done from
			}
			for _, c := range r.Changes {
				if !c.Disturbs {
					continue
				}
				at := ""
				if g, ok := groups[s.Group]; ok && len(g.Members) > 1 {
					at = fmt.Sprintf(", %s of %s at a time", plural(g.AtOnce, "host"), g.Name)
				}
				add(color, host, does(r.Resource, c)+at)
			}
		}
	}
	colors := []string{red, yellow, ""}
	slices.SortStableFunc(all,
		func(a, b *danger) int { return slices.Index(colors, a.color) - slices.Index(colors, b.color) })
	return all
}
