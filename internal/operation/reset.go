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
		return r.drainRound(v, nodes)
	}

	core := map[string]bool{}
	for _, h := range v.Cluster.CoreHosts() {
		core[h.Name] = true
	}

	// A reset may remove a host's lock. If the control-plane and etcd hosts did not come last, another run could lock a
	// majority of them while this run is still working.
	others := plan.Prerequisite{Name: "the other hosts, because hosts whose locks the run needs are reset last",
		Ended: true}
	round := engine.Round{Partial: engine.Partial{KeepGoing: true}}
	var former []string
	for _, name := range scope.named {
		id := plan.StepID{Host: name, Name: resetStep}
		// The identity of an unreachable host is unknown, so it is not reset even if it comes back.
		err := errors.New(cmp.Or(v.Missing[name], v.FormerMissing[name]).String())
		if f, answered := scope.hosts[name]; answered {
			err = scope.mayReset(name, f.Identity)
		}
		if err != nil {
			round.Refused = append(round.Refused, run.Failure{Step: id, Err: err})
			continue
		}

		round.Steps = append(round.Steps, plan.Step{StepID: id, Action: plan.Reset{WithData: true}})
		if !core[name] {
			others.Of = append(others.Of, id)
		}
		if _, left := scope.left[name]; left {
			former = append(former, name)
		}
	}

	for i, s := range round.Steps {
		if core[s.Host] && len(others.Of) > 0 {
			round.Steps[i].Requires = []plan.Prerequisite{others}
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
	unclear string // the reason why there is no such cluster
}

// newResetScope returns an error if none of the named hosts may be reset.
func newResetScope(v engine.Snapshot, names []string) (resetScope, error) {
	c := v.Cluster
	r := resetScope{name: c.Name, inFile: c.Hosts, left: inventory.NotInFile(c, v.Hosts, nil),
		hosts: map[string]facts.Host{}}
	seen := map[string]bool{}
	for _, name := range names {
		if _, left := r.left[name]; !left && c.Host(name) == nil {
			return r, fmt.Errorf("unknown host %s: it is neither in the cluster file nor among the hosts that were "+
				"removed from it", name)
		}
		if !seen[name] {
			seen[name] = true
			r.named = append(r.named, name)
		}
	}

	maps.Copy(r.hosts, v.Hosts)
	maps.Copy(r.hosts, v.Former)
	r.cluster, r.unclear = clusterToReset(c, r.hosts, r.named)
	if err := inventory.FindForeign(c, r.hosts, r.named).Err(); err != nil && r.cluster == "" {
		return r, err
	}
	if err := checkMountsForReset(c, r.hosts, r.named); err != nil {
		return r, err
	}
	return r, checkSafeToReset(c, r.hosts, r.named)
}

// mayReset returns an error if the host belongs to another cluster or is not the machine that the inventory records.
func (r resetScope) mayReset(name string, i facts.Identity) error {
	switch of := fmt.Sprintf("%s (%s)", i.ClusterName, i.Cluster); {
	case i.Cluster == "" || (r.cluster != "" && i.Cluster == r.cluster):
	case r.unclear == "":
		return fmt.Errorf("%s was not reset: it belongs to another cluster, %s, and not to this file's cluster %s",
			name, of, r.name)
	default:
		return fmt.Errorf(
			"%s was not reset: it belongs to cluster %s, which may not be the cluster in the cluster file: %s. "+
				"Bring the control-plane and etcd hosts back, or name only hosts of one cluster and use a file "+
				"with that cluster's name",
			name, of, r.unclear)
	}

	h, left := r.left[name]
	if !left {
		return nil
	}
	if h.Machine != "" && h.Machine != i.Machine {
		return fmt.Errorf(
			"the machine at %s was not reset: it is not the %s that was removed from the cluster file; if %s is "+
				"permanently gone, run: kubewright reset --forget %s",
			h.Address, name, name, name)
	}

	for _, of := range r.inFile {
		if f, ok := r.hosts[of.Name]; ok && i.Machine != "" && f.Identity.Machine == i.Machine &&
			!slices.Contains(r.named, of.Name) {
			return fmt.Errorf(
				"the machine at %s was not reset: it is now %s; to stop tracking %s, run: kubewright reset --forget %s",
				h.Address, of.Name, name, name)
		}
	}
	return nil
}
