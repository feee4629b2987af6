package plan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// CleanUp is the name of the step that removes a host's orphaned resources.
const CleanUp = "no longer wanted"

// settingsCleanUp names the step of removeSettings on a host that also has a regular cleanup.
const settingsCleanUp = "cleanup of settings"

// cleanUp adds the step that removes a host's orphaned resources. That step runs after the host's other steps, and
// after the steps that replace these resources. If a removal stops a running service, the step counts against the limit
// of disrupted hosts, and the host must be healthy afterwards. Otherwise it is rolled out in the same group of hosts as
// the host's other changes, if they have one.
//
// The argument running lists the orphans that are running services, and replacedBy the steps that replace each
// resource.
func (p *Plan) cleanUp(host string, steps []Step, orphans, running []resource.ID, replacedBy map[resource.ID][]StepID) {
	if len(orphans) == 0 {
		return
	}
	cleanup := Step{StepID: StepID{Host: host, Name: CleanUp}, Phase: CleanupPhase}
	for _, hostStep := range steps {
		cleanup.Requires = append(cleanup.Requires, After(hostStep.StepID))
		cleanup.Rollout = cmp.Or(cleanup.Rollout, hostStep.Rollout)
	}

	for _, id := range orphans {
		if replacements := replacedBy[id]; len(replacements) > 0 {
			cleanup.Requires = append(cleanup.Requires, Prerequisite{Name: "the replacement of " + kinds.Display(id),
				Of: replacements})
		}
	}

	stopsService := slices.ContainsFunc(orphans, func(id resource.ID) bool { return slices.Contains(running, id) })
	if stopsService {
		cleanup.Group, cleanup.Restores = groupAndProbes(host, steps)
	}
	p.remove(cleanup, orphans, running, steps)
}

// groupAndProbes looks at a host's steps that belong to a disruption group. It returns the group of the first such
// step, and the probes of all of them.
func groupAndProbes(host string, steps []Step) (group string, probes []resource.Probe) {
	for _, s := range steps {
		if s.Group != "" && s.TargetHost() == host {
			group = cmp.Or(group, s.Group)
			probes = append(probes, s.Ensures...)
		}
	}
	return group, probes
}

// removeDropIns adds a step that removes orphaned systemd drop-in files before their unit is started or restarted, if
// the plan starts or restarts that unit anyway. Such a file may be the reason why the unit is down, in which case the
// regular cleanup would never run. It returns the remaining removals.
func (p *Plan) removeDropIns(host string, diff Difference) (remaining []resource.ID) {
	removal := Step{StepID: StepID{Host: host, Name: "drop-ins " + CleanUp}}
	var dropIns []resource.ID
	for _, id := range diff.removals {
		i := slices.IndexFunc(diff.steps, func(c StepChange) bool { return c.changesReaderOf(id) })
		if i < 0 { // no step changes a unit that reads the resource
			remaining = append(remaining, id)
			continue
		}

		// Make the step that starts the unit wait for the removal. The order of steps is stored in p.Graph.
		unitStepID := diff.steps[i].StepID
		unitStep := &p.Graph[slices.IndexFunc(p.Graph, func(s Step) bool { return s.StepID == unitStepID })]
		unitStep.Requires = append(slices.Clip(unitStep.Requires), After(removal.StepID))
		dropIns = append(dropIns, id)
	}

	if len(dropIns) > 0 {
		p.addSimpleRemoval(removal, dropIns)
	}
	return remaining
}

func (s *StepChange) changesReaderOf(id resource.ID) bool {
	return slices.ContainsFunc(s.Resources, func(r resource.Resource) bool {
		return resource.Reads(r, id) && s.changes(r.ID())
	})
}

// suspectHosts returns the hosts that an earlier change may have broken: those that have not passed their test since,
// and those with a step that is fully applied but unhealthy.
func (in Input) suspectHosts() map[string]bool {
	suspect := map[string]bool{}
	for _, host := range in.Untested {
		suspect[host] = true
	}
	for _, d := range in.Found {
		for i := range d.steps {
			if s := &d.steps[i]; len(s.Unhealthy) > 0 && len(s.Changes) == 0 {
				suspect[s.TargetHost()] = true
			}
		}
	}
	return suspect
}

// removeSettings adds a step that removes the orphaned files and sysctls of a host that an earlier change may have
// broken. The step does not wait for the host to be healthy, because those settings may be why it is not. It returns
// the remaining removals.
//
// The step waits only for the steps that change other settings of the host, that change a static Pod which may still
// mount the files, or that drop a reference to the files from a configuration.
func (p *Plan) removeSettings(host string, steps []Step, diff Difference, replacedBy map[resource.ID][]StepID,
) (remaining []resource.ID) {
	removal := Step{StepID: StepID{Host: host, Name: CleanUp}, Phase: CleanupPhase}
	for _, s := range steps {
		removal.Rollout = cmp.Or(removal.Rollout, s.Rollout)
	}

	// The files may still be in use: by an orphaned service that is running, or by the former network plugin while all
	// hosts switch to another one together.
	filesInUse := len(diff.running) > 0
	for _, change := range diff.steps {
		filesInUse = filesInUse || change.changes(change.Together)
		changesSettings := change.Rolls() && change.Installs()
		mayChangeStaticPod := len(change.Outages) > 0 && len(change.Changes)+len(change.Blocked)+len(change.Unknown) > 0
		if changesSettings || change.dropsReferenceTo(diff.removals) || mayChangeStaticPod {
			removal.Requires = append(removal.Requires, After(change.StepID))
		}
	}

	var settings []resource.ID
	for _, id := range diff.removals {
		isSysctl := id == kernel.Sysctl{Name: id.Name}.ID()
		isSetting := isSysctl || (isPlainFile(id) && !filesInUse)
		// Leave a setting to the regular cleanup if no rollout would pace its removal, or if it awaits a replacement.
		if isSetting && removal.Rollout != "" && len(replacedBy[id]) == 0 {
			settings = append(settings, id)
		} else {
			remaining = append(remaining, id)
		}
	}

	// Two cleanup steps need different names. A single one keeps the usual name, so that the digest of the plan does
	// not depend on the host's health.
	if len(remaining) > 0 {
		removal.Name = settingsCleanUp
	}
	if len(settings) > 0 {
		p.remove(removal, settings, nil, steps)
	}
	return remaining
}

// dropsReferenceTo reports whether the step removes a line of configuration that names one of the given files.
func (s *StepChange) dropsReferenceTo(ids []resource.ID) bool {
	drops := func(line string) bool {
		return strings.HasPrefix(line, "-") && slices.ContainsFunc(ids,
			func(id resource.ID) bool { return isPlainFile(id) && strings.Contains(line, id.Name) })
	}
	return slices.ContainsFunc(s.Changes, func(r ResourceChange) bool {
		return slices.ContainsFunc(r.Changes,
			func(c resource.Change) bool { return slices.ContainsFunc(c.Lines, drops) })
	})
}

// isPlainFile reports whether a resource is a file outside the directories of records, keys and static Pods.
func isPlainFile(id resource.ID) bool {
	return id == files.File{Path: id.Name}.ID() && !strings.HasPrefix(id.Name, resource.Dir+"/") &&
		!strings.HasPrefix(id.Name, "/etc/kubernetes/")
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
	p.Steps = append(p.Steps, c)
	p.Graph = append(p.Graph, s)
}

// addSimpleRemoval is like remove, for a removal that stops no service and announces no restart in the next round.
func (p *Plan) addSimpleRemoval(s Step, ids []resource.ID) { p.remove(s, ids, nil, nil) }

// afterRemoval describes the restart that removing a resource causes in the next round, or returns "" if there is none.
func afterRemoval(steps []Step, id resource.ID) string {
	for _, s := range steps {
		for _, r := range s.Resources {
			if resource.Reads(r, id) {
				return r.ID().String() + " restarts afterwards" // part of the digest of saved plans
			}
		}
	}
	return ""
}
