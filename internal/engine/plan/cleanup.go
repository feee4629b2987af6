package plan

import (
	"cmp"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// CleanUp is the name of the step that removes a host's orphaned resources.
const CleanUp = "no longer wanted"

// cleanUp adds the step that removes a host's orphaned resources. That step runs after the host's other steps, and
// after the steps that replace these resources. If a removal stops a running service, the step counts against the limit
// of disrupted hosts, and the host must be healthy afterwards. Other removals roll if the host's changes do.
func (p *Plan) cleanUp(host string, steps []Step, ids, running []resource.ID, replaced map[resource.ID][]StepID) {
	if len(ids) == 0 {
		return
	}
	s := Step{StepID: StepID{host, CleanUp}}
	for _, before := range steps {
		s.Requires = append(s.Requires, After(before.StepID))
		s.Rollout = cmp.Or(s.Rollout, before.Rollout)
	}
	for _, id := range ids {
		if by := replaced[id]; len(by) > 0 {
			s.Requires = append(s.Requires, Condition{Name: "the replacement of " + id.String(), Of: by})
		}
	}
	if slices.ContainsFunc(ids, func(id resource.ID) bool { return slices.Contains(running, id) }) {
		s.Group, s.Restores = groupAndProbes(host, steps)
	}
	p.remove(s, ids, running, steps)
}

// groupAndProbes looks at a host's steps that belong to a disruption group. It returns the group of the first such
// step, and the probes of all of them.
func groupAndProbes(host string, steps []Step) (group string, probes []resource.Probe) {
	for _, s := range steps {
		if s.Group != "" && s.Member() == host {
			group, probes = cmp.Or(group, s.Group), append(probes, s.Ensures...)
		}
	}
	return group, probes
}

// removeDropIns adds a step that removes orphaned systemd drop-in files before their unit is started or restarted, if
// the plan starts or restarts that unit anyway. Such a file may be the reason why the unit is down, in which case the
// regular cleanup would never run. It returns the remaining removals.
func (p *Plan) removeDropIns(host string, d Difference) (later []resource.ID) {
	first := Step{StepID: StepID{host, "drop-ins " + CleanUp}}
	var ids []resource.ID
	for _, id := range d.removals {
		i := slices.IndexFunc(d.steps, func(c StepChange) bool { return c.changesReaderOf(id) })
		if i < 0 {
			later = append(later, id)
			continue
		}
		reader := &p.Graph[slices.IndexFunc(p.Graph, func(s Step) bool { return s.StepID == d.steps[i].StepID })]
		reader.Requires = append(slices.Clip(reader.Requires), After(first.StepID))
		ids = append(ids, id)
	}
	if len(ids) > 0 {
		p.remove(first, ids, nil, nil)
	}
	return later
}

func (s *StepChange) changesReaderOf(id resource.ID) bool {
	return slices.ContainsFunc(s.Resources, func(r resource.Resource) bool {
		return resource.Reads(r, id) &&
			slices.ContainsFunc(s.Changes, func(c ResourceChange) bool { return c.Resource == r.ID() })
	})
}

// remove adds step s to the plan, to remove the resources in ids. The argument before lists earlier steps that may use
// these resources.
func (p *Plan) remove(s Step, ids, running []resource.ID, before []Step) {
	c := StepChange{Step: s, ID: s.StepID}
	for _, id := range ids {
		c.Changes = append(c.Changes, ResourceChange{Resource: id, Action: Remove,
			stops: slices.Contains(running, id), Changes: []resource.Change{
				{What: resource.WhatPresent, Old: "present", New: "as it was before", Why: afterRemoval(before, id)}}})
	}
	p.Steps, p.Graph = append(p.Steps, c), append(p.Graph, s)
}

// afterRemoval describes the restart that removing a resource causes in the next round, or returns "" if there is none.
func afterRemoval(steps []Step, id resource.ID) string {
	for _, s := range steps {
		for _, r := range s.Resources {
			if resource.Reads(r, id) {
				return r.ID().String() + " restarts afterwards"
			}
		}
	}
	return ""
}
