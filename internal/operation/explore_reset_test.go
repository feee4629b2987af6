package operation

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/agent"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

type resetCommand struct {
	hosts []string
	// foreign names a host that belongs to another cluster.
	foreign string
	// refused is true if the cluster needs one of the hosts.
	refused bool
}

func (c resetCommand) try(w *clusterModel) {
	if c.foreign != "" {
		w.machines[c.foreign].facts.Identity.Cluster = "another"
	}
	c.run(w)
	w.heal()
	c.run(w)
	for _, name := range c.hosts {
		if !c.refused && w.input.Cluster.Host(name) == nil && len(w.listing(name)) > 0 {
			w.violation("%s is still in the inventory on %v", name, w.listing(name))
		}
	}
}

func (c resetCommand) run(w *clusterModel) {
	// A former host that was reset and forgotten can no longer be named.
	hosts := slices.DeleteFunc(slices.Clone(c.hosts), func(name string) bool {
		return w.machines[name].wasReset && w.input.Cluster.Host(name) == nil && len(w.listing(name)) == 0
	})
	err := w.lockAndRun(Reset{Hosts: hosts})
	if err != nil && len(w.faults) == 0 && !c.refused && c.foreign == "" {
		w.violation("the reset does not converge: %v", err)
	}
	goesOn := !c.refused && w.holdsLocks() && !w.suffers(runIsKilled, runIsInterrupted)
	for _, name := range hosts {
		fails := name == c.foreign || slices.ContainsFunc(w.faults, func(f injection) bool {
			return f.host == name && (f.kind == hostIsLost || f.kind == stepFails)
		})
		switch {
		case w.machines[name].wasReset:
		case err == nil:
			w.violation("the reset reports success, but %s was not reset", name)
		case goesOn && !fails:
			w.violation("%s was not reset, although only other hosts failed", name)
		}
	}
}

// checkReset enforces the rules for deleting everything on a host, including etcd data.
func (a *action) checkReset(host string) {
	op, resets := a.round.op.(Reset)
	if !resets || !slices.Contains(op.Hosts, host) {
		a.violation("%s deletes the data of a host that the user did not name in a reset", a.step)
	}
	if id := a.m.facts.Identity.Cluster; id != "" && id != modelClusterID {
		a.violation("%s resets a host of another cluster", a.step)
	}
	c := a.input.Cluster
	someStay := slices.ContainsFunc(c.Hosts, func(h v1alpha1.Host) bool { return !slices.Contains(op.Hosts, h.Name) })
	for etcd := range a.m.data {
		if someStay && a.member(etcd, host) >= 0 {
			a.violation("%s resets a member of %s that the remaining cluster lists", a.step, etcd)
		}
	}
	core := func(name string) bool {
		return slices.ContainsFunc(c.CoreHosts(), func(h v1alpha1.Host) bool { return h.Name == name })
	}
	for _, s := range a.round.Steps {
		if core(host) && !core(s.Host) && !a.round.done[s.StepID] && !a.round.failed[s.StepID] {
			a.violation("%s runs before %s has ended", a.step, s.StepID)
		}
	}
}

// listing returns the reachable hosts whose inventory lists a host.
func (w *clusterModel) listing(host string) (names []string) {
	for _, h := range w.input.Cluster.Hosts {
		if !w.lost(h.Name) && inventoryLists(w.machines[h.Name].facts.Inventory, host) {
			names = append(names, h.Name)
		}
	}
	return names
}

func inventoryLists(i *facts.Inventory, host string) bool {
	return i != nil && slices.ContainsFunc(i.Hosts, func(h facts.InventoryHost) bool { return h.Name == host })
}

// checkForgotten enforces that a host leaves the inventory only if it was reset, or if the user asked to forget it.
func (a *action) checkForgotten(before *facts.Inventory, after facts.Inventory) {
	op, _ := a.round.op.(Forget)
	for name, m := range a.machines {
		if inventoryLists(before, name) && !inventoryLists(&after, name) && !m.wasReset &&
			!slices.Contains(op.Hosts, name) {
			a.violation("%s forgets %s, which was not reset", a.step, name)
		}
	}
}

// forgetCommand forgets a former host that is permanently gone.
type forgetCommand struct{ host string }

func (c forgetCommand) try(w *clusterModel) {
	w.machines[c.host].gone = true
	_ = c.run(w) // it may fail because of the faults
	if w.heal(); len(w.listing(c.host)) == 0 {
		return
	}
	if err := c.run(w); err != nil {
		w.violation("forgetting does not converge: %v", err)
	}
}

func (c forgetCommand) run(w *clusterModel) error {
	err := w.lockAndRun(Forget{Hosts: []string{c.host}})
	if listing := w.listing(c.host); err == nil && len(listing) > 0 {
		w.violation("forgetting reports success, but %v still list %s", listing, c.host)
	}
	return err
}

func (a *action) checkForgetChanges(r resource.Resource) {
	if r.ID() != (files.File{Path: agent.InventoryFile}).ID() || a.m.wasReset {
		a.violation("%s changes %s, which is not the inventory of a remaining host", a.step, r.ID())
	}
}
