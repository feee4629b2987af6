package plan

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// maxNames is the number of names that a message lists before it counts the rest.
const maxNames = 5

// Impact ranks warnings, the most serious first.
type Impact uint8

// The impacts.
const (
	Severe     Impact = iota // data is lost, Pods are evicted, or a finding is marked as a warning
	Disruptive               // something that runs is stopped or restarted
	Routine                  // only Kubewright used the removed resource
)

// Risk is a destructive or disruptive change, with the hosts that it affects.
type Risk struct {
	Message string
	Impact  Impact
	Hosts   []string
}

// describeDisruption describes the effect of a disruptive change in terms that users know: for example, it names the
// static Pod instead of its manifest file.
func describeDisruption(id resource.ID, c resource.Change) string {
	what := kinds.Display(id)
	switch id.Kind {
	case "file": // the only disruptive files are static Pod manifests
		what = "static Pod " + strings.TrimSuffix(path.Base(id.Name), ".yaml")
	case "static-pods-gone":
		what = "static Pod " + c.What
		c.Action = resource.Stop
	case "resolver-copies":
		what = id.Name
	case "kubelet-cgroups":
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
		return fmt.Sprintf("%s: %s", kinds.Display(id), c)
	}

	if c.Why != "" {
		what += " (" + c.Why + ")"
	}
	return what
}

// Impact returns the impact of a disruptive change or a removal.
func (r ResourceChange) Impact() Impact {
	switch kind := r.Resource.Kind; {
	case kind == "drain" || kind == "host":
		return Severe
	case r.Action == Remove && kind != "unit":
		return Routine
	}
	return Disruptive
}

// Risks returns the warnings of a plan: first explicit warnings and data loss, then temporary or permanent stops,
// then other removals. Identical warnings for several hosts are merged. Each names at most maxDeleted objects.
func (p *Plan) Risks(maxDeleted int) []*Risk {
	list := riskList{maxDeleted: maxDeleted, groups: map[string]Group{},
		byMessage: map[string]*Risk{}, listed: map[Finding]bool{}, names: p.namesBySentence()}
	for _, g := range p.Groups {
		list.groups[g.Name] = g
	}

	for _, f := range p.Problems {
		if f.Severity == Risky {
			host := f.Host
			f.Host = "" // keep the host out of the message, so that equal warnings merge
			list.add(Severe, host, f.String())
		}
	}
	for i := range p.Steps {
		list.addStep(&p.Steps[i])
	}

	slices.SortStableFunc(list.risks, func(a, b *Risk) int { return cmp.Compare(a.Impact, b.Impact) })
	return list.risks
}

// namesBySentence returns the text that lists the resource.Change.Names of all steps, for each Sentence that has any.
func (p *Plan) namesBySentence() map[string]string {
	names := map[string][]string{}
	for i := range p.Steps {
		for _, r := range p.Steps[i].Changes {
			for _, c := range r.Changes {
				if len(c.Names) > 0 {
					names[c.Sentence] = append(names[c.Sentence], c.Names...)
				}
			}
		}
	}

	texts := map[string]string{}
	for sentence, list := range names {
		slices.Sort(list)
		texts[sentence] = words.Join(slices.Compact(list), maxNames)
	}
	return texts
}

// riskList collects risks, and merges those with the same message.
type riskList struct {
	maxDeleted int // see Plan.Risks
	groups     map[string]Group
	names      map[string]string // see Plan.namesBySentence

	risks     []*Risk // in the order in which they were added
	byMessage map[string]*Risk
	listed    map[Finding]bool // the hosts that each risk already lists
}

// wholeCluster takes the place of the host for a risk that concerns no single host.
const wholeCluster = ""

// add records that a risk affects a host, or the whole cluster if host is empty. A message keeps its first impact.
func (l *riskList) add(impact Impact, host, message string) {
	risk := l.byMessage[message]
	if risk == nil {
		risk = &Risk{Message: message, Impact: impact}
		l.byMessage[message] = risk
		l.risks = append(l.risks, risk)
	}
	if w := (Finding{Host: host, Message: message}); host != "" && !l.listed[w] {
		l.listed[w] = true
		risk.Hosts = append(risk.Hosts, host)
	}
}

// addStep adds a step's deletions, its restarts of failing services, its changes and the side effects of its outages.
func (l *riskList) addStep(s *StepChange) {
	deleted := lists.Map(s.deletions(), func(t target) string { return t.object })
	if len(deleted) > 0 {
		names := words.Join(deleted, min(len(deleted), l.maxDeleted))
		l.add(Severe, wholeCluster, stepname.Display(s.Name)+": deletes "+names)
	}

	for _, e := range s.restarts() {
		l.add(Disruptive, s.Host, fmt.Sprintf("%s is failing; %s", kinds.Display(e.Probe), e))
	}

	for _, r := range s.Changes {
		switch {
		case r.Resource.Kind == "host": // a reset
			l.add(r.Impact(), s.Host, "all cluster data on the host is deleted")
		case r.Action == Remove:
			l.addRemoval(s.Host, r)
		case s.Application == "": // restarts within the user's applications are not listed
			l.addDisruptions(s, r)
		}
	}

	for _, o := range s.ExpectedOutages() {
		if o.SideEffect != "" {
			l.add(Disruptive, s.Host, o.SideEffect)
		}
	}
}

// addRemoval adds the removal of a resource. A removal that causes a restart is disruptive.
func (l *riskList) addRemoval(host string, r ResourceChange) {
	impact := r.Impact()
	message := fmt.Sprintf("%s is removed", kinds.Display(r.Resource))
	if len(r.Changes) > 0 && r.Changes[0].Why != "" {
		message += " (" + r.Changes[0].Why + ")"
		impact = Disruptive
	}
	l.add(impact, host, message)
}

// addDisruptions adds those changes of a resource that stop or restart something.
func (l *riskList) addDisruptions(s *StepChange, r ResourceChange) {
	host := s.Host
	if ofCluster(r.Resource) {
		host = wholeCluster // the host only applies the change and is not affected by it
	}
	paceSuffix := ""
	if g, ok := l.groups[s.Group]; ok && len(g.Members) > 1 {
		paceSuffix = fmt.Sprintf(", on %d of the %s at a time", g.AtOnce, g.Name)
	}

	for _, c := range r.Changes {
		if !c.Disturbs {
			continue
		}
		if c.Sentence != "" {
			node := r.Resource.Name // only the changes of a drain have a Sentence, and a drain is named after its node
			sentence := resource.WithReason(c.Sentence, l.names[c.Sentence])
			message := resource.Change{What: sentence, Why: c.Why}.String()
			l.add(r.Impact(), node, message+paceSuffix)
			paceSuffix = "" // only the first sentence about the drain states the pace
		} else {
			l.add(r.Impact(), host, describeDisruption(r.Resource, c)+paceSuffix)
		}
	}
}

// Warnings returns everything that the text of the plan shows as a warning, a problem or a note with a remedy. Each
// has only a host and a message, which includes the remedy.
func (p *Plan) Warnings() (all []Finding) {
	const maxDeleted = math.MaxInt // name every deleted object
	for _, risk := range p.Risks(maxDeleted) {
		if len(risk.Hosts) == 0 {
			all = append(all, Finding{Message: risk.Message})
		}
		for _, host := range risk.Hosts {
			all = append(all, Finding{Host: host, Message: risk.Message})
		}
	}

	// The risks already include the findings that are marked as warnings.
	for _, f := range p.Problems {
		if f.Severity != Risky && !f.Harmless() && !p.Repeats(f) {
			host := f.Host
			f.Host = "" // keep the host out of the message
			all = append(all, Finding{Host: host, Message: f.String()})
		}
	}
	return all
}
