package operation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// resetStep names the step that resets a host.
const resetStep = "reset"

// ResettableHosts returns the names of the hosts that can be reset: those in the cluster file, and those that were
// removed from it but are still in the inventory.
func ResettableHosts(s *engine.Session) []string {
	names := cluster.Names(s.Cluster().Hosts)
	hosts, _ := s.FileHosts()
	return append(names, slices.Sorted(maps.Keys(inventory.NotInFile(s.Cluster(), hosts, nil)))...)
}

// Reset drains the named hosts, and removes everything that Kubewright installed from them: in parallel, control-plane
// and etcd hosts last. Hosts that are no longer in the cluster file are then removed from the inventory.
type Reset struct {
	Hosts     []string
	SkipDrain bool
}

// Needs implements Operation. The facts of former hosts also determine which cluster may be reset.
func (r Reset) Needs() engine.Needs { return engine.Needs{Former: r.Hosts} }

// Next returns a step for each host that may be reset. A host that fails does not keep the others from being reset.
func (r Reset) Next(v engine.Snapshot) (engine.Round, error) {
	scope, err := newResetScope(v, r.Hosts)
	if err != nil {
		return engine.Round{}, err
	}
	if nodes, _ := r.nodesToDrain(v, scope); len(nodes) > 0 {
		return r.drainRound(v, nodes) // the reset follows in the next round
	}

	isCore := map[string]bool{}
	for _, h := range v.Cluster.CoreHosts() {
		isCore[h.Name] = true
	}

	// A reset may remove a host's lock. If the control-plane and etcd hosts did not come last, another run could lock a
	// majority of them while this run is still working.
	afterOtherHosts := plan.Prerequisite{Name: "the other hosts, because hosts whose locks the run needs are reset last",
		Ended: true}
	round := engine.Round{Partial: engine.Partial{KeepGoing: true}}
	var former []string // hosts that are only in the inventory, from which they are removed afterwards
	for _, name := range scope.named {
		id := plan.StepID{Host: name, Name: resetStep}
		var err error
		if f, answered := scope.hosts[name]; answered {
			err = scope.mayReset(name, f.Identity)
		} else {
			// The identity of an unreachable host is unknown, so it is not reset even if it comes back.
			err = errors.New(cmp.Or(v.Missing[name], v.FormerMissing[name]).String())
		}
		if err != nil {
			round.Refused = append(round.Refused, run.Failure{Step: id, Err: err})
			continue
		}

		round.Steps = append(round.Steps, plan.Step{StepID: id, Action: plan.Reset{WithData: true}})
		if !isCore[name] {
			afterOtherHosts.Of = append(afterOtherHosts.Of, id)
		}
		if _, isFormer := scope.left[name]; isFormer {
			former = append(former, name)
		}
	}

	for i, s := range round.Steps {
		if isCore[s.Host] && len(afterOtherHosts.Of) > 0 {
			round.Steps[i].Requires = []plan.Prerequisite{afterOtherHosts}
		}
	}

	if len(former) > 0 {
		round.Then = forgetReset{former: former, reset: scope.named}
	}
	return round, nil
}

// Run takes the host locks and runs the operation.
func (r Reset) Run(ctx context.Context, s *engine.Session) error {
	return lockAndRun(ctx, s, r, engine.Hooks{})
}

func lockAndRun(ctx context.Context, s *engine.Session, op engine.Operation, hooks engine.Hooks) error {
	err := lockOrAdvise(ctx, s)
	if err == nil {
		_, err = s.Run(ctx, op, hooks)
	}
	return s.FinalError(ctx, err)
}

// lockOrAdvise takes the host locks. If too few hosts are reachable, its error says how to go on. It refuses a
// cluster whose adoption is unfinished.
func lockOrAdvise(ctx context.Context, s *engine.Session) error {
	err := s.Lock(ctx)
	if err == nil {
		return checkNoAdoption(s)
	}
	if few, ok := errors.AsType[*run.FewLocksError](err); ok {
		return fmt.Errorf(
			"%w\nBring these hosts back, or remove the permanently lost ones from the cluster file, then run the "+
				"command again", few)
	}
	return err
}

// resetScope holds what decides whether a host may be reset.
type resetScope struct {
	name   string // the cluster's name in the cluster file
	named  []string
	inFile []v1alpha1.Host
	// The left field holds the hosts that are only in the inventory, and hosts the facts of all reachable hosts.
	left    map[string]facts.InventoryHost
	hosts   map[string]facts.Host
	cluster string // ID of the cluster whose hosts may be reset; empty if none
	unclear string // why the control-plane and etcd hosts do not identify the cluster; empty if they do
}

// newResetScope determines the cluster whose hosts may be reset. It returns an error if the reset must be refused as a
// whole: a name is unknown, a named host is foreign and no cluster can be identified, a mount is missing, or the
// remaining cluster needs a named host.
func newResetScope(v engine.Snapshot, names []string) (resetScope, error) {
	c := v.Cluster
	var noneForgotten []string
	scope := resetScope{name: c.Name, inFile: c.Hosts, left: inventory.NotInFile(c, v.Hosts, noneForgotten),
		hosts: map[string]facts.Host{}}
	seen := map[string]bool{}
	for _, name := range names {
		if _, isFormer := scope.left[name]; !isFormer && c.Host(name) == nil {
			return scope, fmt.Errorf(
				"unknown host %s: it is neither in the cluster file nor among the hosts that were "+
					"removed from it", name)
		}
		if !seen[name] {
			seen[name] = true
			scope.named = append(scope.named, name)
		}
	}

	maps.Copy(scope.hosts, v.Hosts)
	maps.Copy(scope.hosts, v.Former)
	scope.cluster, scope.unclear = clusterToReset(c, scope.hosts, scope.named)
	if err := inventory.FindForeign(c, scope.hosts, scope.named).Err(); err != nil && scope.cluster == "" {
		return scope, err
	}
	if err := checkMountsForReset(c, scope.hosts, scope.named); err != nil {
		return scope, err
	}
	return scope, checkSafeToReset(c, scope.hosts, scope.named)
}

// mayReset returns an error if the host belongs to another cluster or is not the machine that the inventory records.
func (r resetScope) mayReset(name string, identity facts.Identity) error {
	switch hostCluster := fmt.Sprintf("%s (%s)", identity.ClusterName, identity.Cluster); {
	case identity.Cluster == "" || (r.cluster != "" && identity.Cluster == r.cluster):
		// The host belongs to no cluster, or to the right one.
	case r.unclear == "": // the control-plane and etcd hosts identify the cluster, so this host is certainly foreign
		return fmt.Errorf("%s was not reset: it belongs to another cluster, %s, and not to this file's cluster %s",
			name, hostCluster, r.name)
	default:
		return fmt.Errorf(
			"%s was not reset: it belongs to cluster %s, which may not be the cluster in the cluster file: %s. "+
				"Bring the control-plane and etcd hosts back, or name only hosts of one cluster and use a file "+
				"with that cluster's name",
			name, hostCluster, r.unclear)
	}

	// The address of a host that was removed from the cluster file may now belong to another machine.
	recorded, isFormer := r.left[name]
	if !isFormer {
		return nil
	}
	if recorded.Machine != "" && recorded.Machine != identity.Machine {
		return fmt.Errorf(
			"the machine at %s was not reset: it is not the %s that was removed from the cluster file; if %s is "+
				"permanently gone, run: kubewright reset --forget %s",
			recorded.Address, name, name, name)
	}

	// The machine may be in the cluster file again under another name. It is then reset only if that host is named too.
	for _, listed := range r.inFile {
		f, reachable := r.hosts[listed.Name]
		sameMachine := reachable && identity.Machine != "" && f.Identity.Machine == identity.Machine
		if sameMachine && !slices.Contains(r.named, listed.Name) {
			return fmt.Errorf(
				"the machine at %s was not reset: it is now %s; to stop tracking %s, run: kubewright reset --forget %s",
				recorded.Address, listed.Name, name, name)
		}
	}
	return nil
}
