package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
)

// Limit restricts a plan to some hosts.
type Limit struct {
	Hosts map[string]bool
	// Shared lists the steps that run although they concern the whole cluster.
	Shared []Key
}

// deletes reports whether the step removes a host or orphaned resources, or deletes API objects.
func (s *StepChange) deletes() bool {
	return s.Leaves != "" || len(s.deletions()) > 0 || slices.ContainsFunc(s.Changes, func(r ResourceChange) bool {
		return r.Action == Remove || (ofCluster(r.Resource) && s.destroys(r.Resource))
	})
}

// Restrict takes removals, cluster-wide steps and the steps of other hosts out of the plan, and lists them in Left. It
// blocks the plan if a remaining step needs one of their changes.
func (p *Plan) Restrict(l Limit) {
	kept, withheld := l.selectSteps(p.Steps)
	withheldChanges := createsOrUpdates(withheld)
	blockers := slices.Concat(splitChange(p.Steps, withheldChanges), unmetPrerequisite(kept, withheldChanges))

	p.Limited = true
	p.selected = l.Hosts
	p.Steps = kept
	for _, s := range withheld {
		if s.HasWork() {
			p.Left = append(p.Left, s.StepID)
		}
	}
	p.markUnhealthyOutsideLimit(withheld)
	p.dropRemovals()
	p.Problems = slices.Concat(l.relevantFindings(p.Problems, kept), blockers)
}

// selectSteps divides steps into those that run and those that are left for a later apply. A step runs if it deletes
// nothing, and is either on a selected host or listed in l.Shared. Steps that record the run's success are in neither
// list. The same goes for the other steps that only write records, unless l.Shared lists them.
func (l Limit) selectSteps(steps []StepChange) (kept, withheld []StepChange) {
	kept = []StepChange{} // not null in JSON
	for _, s := range steps {
		shared := slices.Contains(l.Shared, s.Key())
		if (s.Phase == RecordPhase && !shared) || s.Phase == SuccessPhase {
			continue
		}

		onSelectedHost := l.Hosts[s.TargetHost()] && s.Scope() != ClusterScope
		if (shared || onSelectedHost) && !s.deletes() {
			kept = append(kept, s)
		} else {
			withheld = append(withheld, s)
		}
	}
	return kept, withheld
}

// createsOrUpdates reports for each step whether it has a change other than a removal.
func createsOrUpdates(steps []StepChange) map[StepID]bool {
	byStep := map[StepID]bool{}
	for _, s := range steps {
		byStep[s.StepID] = slices.ContainsFunc(s.Changes, func(r ResourceChange) bool { return r.Action != Remove })
	}
	return byStep
}

// markUnhealthyOutsideLimit sets Failed to the withheld steps whose hosts are broken, because a broken host must still
// count against quorums.
func (p *Plan) markUnhealthyOutsideLimit(withheld []StepChange) {
	p.Failed = map[StepID]error{}
	for _, s := range withheld {
		faults := slices.Concat(s.Unhealthy, s.Unknown, s.Blocked)
		isNew := s.Group == "" && len(s.Changes) > 0 // a service that is not installed yet is not broken
		if len(faults) > 0 && !isNew {
			p.Failed[s.StepID] = fmt.Errorf("%s is unhealthy, and outside --limit: %s", s.Display(),
				faults[0].Text)
		}
	}
}

// dropRemovals turns the steps of the graph that remove or reset a host into ordinary steps, so that Removals does not
// count the host.
func (p *Plan) dropRemovals() {
	for i := range p.Graph {
		if s := &p.Graph[i]; s.Leaves != "" || s.Resets() {
			s.Leaves = ""
			s.Action = nil
		}
	}
}

// relevantFindings returns the findings without the warnings about other hosts, and without the manual changes that no
// kept step reverts.
func (l Limit) relevantFindings(findings []Finding, kept []StepChange) []Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool {
		if f.Reason == condition.ManualChange {
			return !slices.ContainsFunc(kept, func(s StepChange) bool { return s.reverts(f) })
		}
		return f.Severity == Risky && f.Host != "" && !l.Hosts[f.Host]
	})
}

// Covers reports whether the plan has observed a host, and may change it.
func (p *Plan) Covers(host string) bool {
	return slices.Contains(p.Hosts, host) && p.Missing[host] == "" && !p.Skipped.Has(host) &&
		(!p.Limited || p.selected[host])
}

// MissesHosts reports whether a host that the plan should change is unreachable. Hosts outside a limit stay in Missing,
// because they count against quorums.
func (p *Plan) MissesHosts() bool {
	for host := range p.Missing {
		if !p.Limited || p.selected[host] {
			return true
		}
	}
	return false
}

// switchesTogether reports whether the step has a change that all hosts must make together. Creating the resource does
// not count, because a new host has no Pods yet.
func (s *StepChange) switchesTogether() bool {
	return slices.ContainsFunc(s.Changes, func(c ResourceChange) bool {
		return c.Resource == s.Together && c.Action == Update
	})
}

// splitChange returns a blocking finding if only some hosts would get a change that all must make together.
func splitChange(steps []StepChange, withheldChanges map[StepID]bool) []Finding {
	var keptSteps, withheldHosts []string
	for _, s := range steps {
		switch {
		case !s.switchesTogether(): // may run on any subset of the hosts
		case withheldChanges[s.StepID]:
			withheldHosts = append(withheldHosts, s.Host)
		default:
			keptSteps = append(keptSteps, s.Display())
		}
	}

	if len(keptSteps) == 0 || len(withheldHosts) == 0 {
		return nil
	}
	return []Finding{{Severity: Error, Remedy: "Apply without --limit", Message: fmt.Sprintf(
		"--limit leaves out %s, which must change together with %q", words.Join(withheldHosts, maxNames),
		keptSteps[0])}}
}

// unmetPrerequisite returns a blocking finding for the first change that directly depends on withheld ones. Indirect
// prerequisites do not count, because nearly every step has the preparation of a control plane among them.
func unmetPrerequisite(steps []StepChange, withheldChanges map[StepID]bool) []Finding {
	index := (&Plan{Steps: steps}).Index()
	for _, s := range steps {
		for _, required := range s.Requires {
			var withheld []string
			for _, id := range required.Of {
				if withheldChanges[id] {
					withheld = append(withheld, index.Step(id).Display())
				}
			}
			// A prerequisite with Ended only orders steps, and does not need their changes.
			unmet := !required.Ended && len(required.Of)-len(withheld) < required.Needed()
			if len(s.Changes) > 0 && unmet {
				return []Finding{{Severity: Error, Message: fmt.Sprintf("--limit leaves out changes that %q needs: %s",
					s.Display(), words.Join(withheld, maxNames)),
					Remedy: "Apply those changes first, or apply without --limit"}}
			}
		}
	}
	return nil
}

// LeftSummary describes what a limited plan leaves undone.
func (p *Plan) LeftSummary() string {
	const unchecked = "--limit skips manifests and charts, and does not store the cluster file as healthy"
	if len(p.Left)+len(p.Unobserved()) == 0 {
		return "no other host has changes left. Apply once more without the limit: " + unchecked
	}

	hostsByStep := map[string][]string{}
	var steps []string
	for _, id := range p.Left {
		if hostsByStep[id.Name] == nil {
			steps = append(steps, id.Name)
		}
		hostsByStep[id.Name] = append(hostsByStep[id.Name], id.Host)
	}

	for i, name := range steps {
		steps[i] = stepname.Display(name) + " on " + words.Join(hostsByStep[name], maxNames)
	}

	if len(p.Skipped) > 0 {
		steps = slices.Insert(steps, 0, "any changes on "+p.Skipped.String())
	}
	if len(p.Missing) > 0 {
		unreachable := words.Join(slices.Sorted(maps.Keys(p.Missing)), maxNames)
		steps = slices.Insert(steps, 0, "any changes on "+unreachable+" (unreachable)")
	}
	return "left for a later apply: " + strings.Join(words.Truncate(steps, 10), "; ") + ". Also, " + unchecked
}
