package operation

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Forget removes hosts that are no longer in the cluster file from the inventory, without connecting to them.
type Forget struct{ Hosts []string }

// Needs implements Operation.
func (f Forget) Needs() engine.Needs { return engine.Needs{Renames: true, Forget: f.Hosts} }

// Next returns the steps that write the inventory without the hosts.
func (f Forget) Next(v engine.Snapshot) (engine.Round, error) {
	var noneForgottenYet []string
	removed := inventory.NotInFile(v.Cluster, v.Hosts, noneForgottenYet)
	for _, name := range f.Hosts {
		if _, ok := removed[name]; !ok {
			return engine.Round{}, fmt.Errorf(
				"cannot forget %s: it is not a host that was removed from the cluster file; remove it from the file "+
					"first", name)
		}
	}

	var noneReset []string
	r, err := forgetRound(v, f.Hosts, noneReset)
	for _, name := range f.Hosts {
		r.Removes = append(r.Removes, resource.Subject{Kind: resource.SubjectHost, Name: name})
	}
	return r, err
}

// Run takes the host locks and runs the operation.
func (f Forget) Run(ctx context.Context, s *engine.Session) error {
	return lockAndRun(ctx, s, f, engine.Hooks{})
}

// forgetReset follows a reset, and removes the former hosts whose reset succeeded from the inventory.
type forgetReset struct{ former, reset []string }

func (f forgetReset) Needs() engine.Needs { return engine.Needs{Renames: true, Forget: f.former} }

func (f forgetReset) Next(v engine.Snapshot) (engine.Round, error) {
	return forgetRound(v, slices.DeleteFunc(slices.Clone(f.former), func(name string) bool {
		return slices.Contains(v.Failed, plan.StepID{Host: name, Name: resetStep})
	}), f.reset)
}

// forgetRound returns the steps that remove hosts from the inventory on the control planes that list them. It skips
// control planes that were just reset, which must stay empty. Other hosts that await removal stay in the inventory, and
// findings about their removal cannot block the round.
func forgetRound(v engine.Snapshot, names, reset []string) (engine.Round, error) {
	var noLeavers []facts.Leaver
	var noOtherSteps []plan.Step
	desiredInventory, _ := inventory.Desired(v.Cluster, v.Hosts, names, noLeavers, noOtherSteps)
	steps, err := inventory.Steps(v.Cluster, v.Hosts, noLeavers, desiredInventory, noOtherSteps)
	if err != nil {
		return engine.Round{}, err
	}

	r := engine.Round{
		Findings: slices.Concat(v.RefusedRenames, v.Conflicts, assess.InterruptedRestore(v.Cluster, v.Hosts)),
		Partial: engine.Partial{Minor: true, Explain: func(err error) error {
			return fmt.Errorf("%s: not removed from the inventory of every control plane: %w",
				strings.Join(names, ", "), err)
		}},
	}

	isForgotten := func(h facts.InventoryHost) bool { return slices.Contains(names, h.Name) }
	for _, s := range steps {
		stored := v.Hosts[s.Host].Inventory
		if stored != nil && slices.ContainsFunc(stored.Hosts, isForgotten) && !slices.Contains(reset, s.Host) {
			// Do not wait for the step that writes the cluster's ID: a host that has an inventory also has the ID.
			s.Requires = nil
			r.Steps = append(r.Steps, s)
		}
	}
	return r, nil
}
