package engine

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// changeKey identifies a change across rounds: the same resource with the same desired state.
type changeKey struct {
	step     plan.StepID
	resource resource.ID
	// spec is the digest of the desired state. It is empty for a removal.
	spec string
}

// plannedChange is a change of a round, with the field managers whose values it overwrites.
type plannedChange struct {
	changeKey
	managers []string
}

func changesOf(p *plan.Plan) (changes []plannedChange) {
	for _, s := range p.Steps {
		for _, c := range s.Changes {
			change := plannedChange{changeKey: changeKey{step: s.StepID, resource: c.Resource}}
			i := slices.IndexFunc(s.Resources, func(r resource.Resource) bool { return r.ID() == c.Resource })
			if i >= 0 {
				encoded, _ := resource.Encode(s.Resources[i]) // it was encoded to be observed
				change.spec = resource.DigestOf(encoded.Spec)
			}
			for _, part := range c.Changes {
				change.managers = append(change.managers, part.Reverts...)
			}
			changes = append(changes, change)
		}
	}
	return changes
}

// revertWatch detects changes that another program keeps undoing. A change may be repeated once, because installers
// overwrite files when they start, which they do on every new node. Rounds that have a new change do not count, because
// the stages of a key rotation repeat the same restarts.
type revertWatch struct {
	planned map[changeKey]bool
	// repeated holds the changes that were made since the last round with a new change.
	repeated map[changeKey]bool
}

// begin notes the changes of a round, and reports whether any is new. It fails if the round would only go on undoing
// another program's work.
func (w *revertWatch) begin(changes []plannedChange) (hasNew bool, err error) {
	if w.planned == nil {
		w.planned = map[changeKey]bool{}
	}
	for _, c := range changes {
		hasNew = hasNew || !w.planned[c.changeKey]
		w.planned[c.changeKey] = true
	}
	if hasNew || w.repeated == nil {
		w.repeated = map[changeKey]bool{}
	}

	if back := lists.Filter(changes, func(c plannedChange) bool { return w.repeated[c.changeKey] }); len(back) > 0 {
		return false, revertedError(back)
	}
	return hasNew, nil
}

// repeat notes the changes that the completed steps made in a round without a new change.
func (w *revertWatch) repeat(changes []plannedChange, completed map[plan.StepID]bool) {
	for _, c := range changes {
		if completed[c.step] {
			w.repeated[c.changeKey] = true
		}
	}
}

// maxRevertedNames limits the resources, and the hosts of each, that an error names.
const maxRevertedNames = 5

func revertedError(changes []plannedChange) error {
	var ids []resource.ID
	hosts := map[resource.ID][]string{}
	managers := map[resource.ID][]string{}
	for _, c := range changes {
		if hosts[c.resource] == nil {
			ids = append(ids, c.resource)
		}
		hosts[c.resource] = append(hosts[c.resource], c.step.Host)
		for _, manager := range c.managers {
			managers[c.resource] = lists.AppendNew(managers[c.resource], manager)
		}
	}

	var lines strings.Builder
	for _, id := range ids[:min(len(ids), maxRevertedNames)] {
		writer := resource.LikelyWriter(id)
		if len(managers[id]) > 0 {
			writer = words.Join(managers[id], maxRevertedNames)
		}
		fmt.Fprintf(&lines, "  %s: %s, probably by %s\n", words.Join(hosts[id], maxRevertedNames), kinds.Display(id),
			writer)
	}
	return fmt.Errorf("stopped, because another program keeps reverting changes of this run:\n%s"+
		"Configure that program to leave these settings alone, or put its values into the cluster file. "+
		"\"kubewright plan\" shows the differences", lines.String())
}
