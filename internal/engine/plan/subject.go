package plan

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// About returns what a step acts on in the eyes of users. Unlike in Scope, a step that also changes its host is not
// about the cluster, and a step that only checks the cluster is.
func (s *Step) About() stepname.About {
	switch {
	case s.NodeKey != "":
		return stepname.About{Node: s.TargetHost()}
	case len(s.Resources) > 0:
		onHost := func(r resource.Resource) bool { return !ofCluster(r.ID()) }
		return stepname.About{Cluster: !slices.ContainsFunc(s.Resources, onHost)}
	}
	return stepname.About{Cluster: slices.ContainsFunc(s.Ensures, kinds.ChecksCluster)}
}

// Subject returns the host that a step is about for users. It is empty if the step's host only sends requests for the
// cluster.
func (s *Step) Subject() string { return s.About().Subject(s.Host) }

// StepIndex finds the steps that events and failures refer to. It may be nil.
type StepIndex map[StepID]*Step

// Index returns an index of the plan's Steps.
func (p *Plan) Index() StepIndex {
	index := StepIndex{}
	for i := range p.Steps {
		index[p.Steps[i].StepID] = &p.Steps[i].Step
	}
	return index
}

// Step returns a step. One that was not planned, such as the test after a change, has only its ID.
func (x StepIndex) Step(id StepID) *Step {
	if s := x[id]; s != nil {
		return s
	}
	return &Step{StepID: id}
}

// Title returns the step's name for users, with its subject: "m1: kubelet", "drain m5" or "CoreDNS".
func (s *Step) Title() string { return s.About().Title(s.Host, s.Name) }

// Display names the step within a sentence: "m1 kubelet", "drain m5" or "CoreDNS".
func (s *Step) Display() string { return s.About().Phrase(s.Host, s.Name) }

// Cause returns the text of a step's error without the prefixes that would repeat its title.
func (id StepID) Cause(text string) string {
	return strings.TrimPrefix(strings.TrimPrefix(text, id.Host+": "), id.Name+": ")
}

// DescribeMissing returns one line for each reason why hosts could not be observed.
func (p *Plan) DescribeMissing() []string {
	var all []hostrange.Message
	for _, name := range p.Hosts {
		if why, ok := p.Missing[name]; ok {
			all = append(all, hostrange.About(name, why))
		}
	}
	return hostrange.Merge(all)
}
