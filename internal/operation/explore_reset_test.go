package operation

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/protocol"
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
	if goesOn && slices.ContainsFunc(w.round.Steps,
		func(s plan.Step) bool { return strings.HasPrefix(s.Name, "drain ") }) {
		goesOn = false // the run ended with a failed drain
	}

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
	if someStay && a.m.registered && !a.m.drained && a.apiReady() && a.ready(host, systemd.KubeletUnit) &&
		a.ready(host, runtimeUnit) && !a.m.pinned {
		a.violation("%s resets a running node that was not drained", a.step)
	}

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
	if r.ID() != (files.File{Path: protocol.InventoryFile}).ID() || a.m.wasReset {
		a.violation("%s changes %s, which is not the inventory of a remaining host", a.step, r.ID())
	}
}

func TestResetOfANodeThatCannotBeDrained(t *testing.T) {
	s := newCommandScenario(t, exploredCommands()["reset all hosts"])
	down := func(host, service string) injection {
		return injection{kind: serviceIsDown, host: host, subject: service}
	}
	for name, c := range map[string]struct {
		faults           []injection
		skipDrain, reset bool
	}{
		"a budget stops the reset":        {},
		"--skip-drain overrides a budget": {skipDrain: true, reset: true},
		"a dead kubelet does not stop it": {reset: true, faults: []injection{down("w1", systemd.KubeletUnit)}},
		"a dead API does not stop it": {reset: true,
			faults: []injection{down("cp1", facts.MainEtcd), down("cp2", facts.MainEtcd)}},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newModel(t, s, trial{faults: c.faults})
			w.machines["w1"].pinned = true
			err := w.lockAndRun(Reset{Hosts: []string{"w1"}, SkipDrain: c.skipDrain})
			if w.machines["w1"].wasReset != c.reset || (err == nil) != c.reset {
				w.violation("%s: the reset returns %v", name, err)
			}
		})
	}
}

func TestDeletionProtectionRefusesAResetBeforeTheDrain(t *testing.T) {
	s := newCommandScenario(t, exploredCommands()["reset all hosts"])
	s.input.Cluster.DeletionProtection = new(true)
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		err := w.lockAndRun(Reset{Hosts: []string{"w1"}})
		if _, refused := errors.AsType[*engine.ProtectedError](err); !refused || w.started > 0 {
			w.violation("the reset starts %d steps, and returns %v", w.started, err)
		}
	})
}

func TestNoCommandChangesAClusterOfAnotherName(t *testing.T) {
	run := func(op engine.Operation) func(*clusterModel) error {
		return func(w *clusterModel) error { return w.lockAndRun(op) }
	}
	s := newCommandScenario(t, exploredCommands()["reset former hosts"])
	for name, command := range map[string]func(*clusterModel) error{
		"apply":               (*clusterModel).apply,
		"reset all hosts":     run(Reset{Hosts: []string{"cp1", "cp2", "cp3", "w1", "w2", "w3", "w4"}}),
		"reset a worker":      run(Reset{Hosts: []string{"w1"}}),
		"reset a former host": run(Reset{Hosts: []string{"w3"}}),
		"forget":              run(Forget{Hosts: []string{"w3"}}),
		"drain":               run(Drain("w1", time.Minute)),
		"recover": func(w *clusterModel) error {
			c := recoverCommand{from: "cp1", corrupt: []string{"cp2", "cp3"}}
			c.loseQuorum(w)
			return c.run(w)
		},
	} {
		for _, faults := range [][]injection{nil, {{kind: hostIsLost, host: "cp2"}}} {
			synctest.Test(t, func(t *testing.T) {
				w := newModel(t, s, trial{faults: faults})
				for _, m := range w.machines {
					m.facts.Identity.ClusterName = "demo"
				}
				got := fmt.Sprint(command(w))
				if w.started > 0 || !strings.Contains(got, "cluster demo") ||
					!strings.Contains(got, "cluster "+w.input.Cluster.Name) {
					w.violation("%s starts %d steps, and returns %s", name, w.started, got)
				}
			})
		}
	}
}

// The file of a cluster that no longer exists frees its worker, even if its control planes have been reused.
func TestResetFreesAHostWithTheFileOfItsCluster(t *testing.T) {
	s := newCommandScenario(t, exploredCommands()["reset all hosts"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		for _, h := range w.input.Cluster.CoreHosts() {
			w.machines[h.Name].facts.Identity.Cluster, w.machines[h.Name].facts.Identity.ClusterName = "another", "demo"
		}
		w.machines["w1"].registered = false
		if err := w.lockAndRun(Reset{Hosts: []string{"w1"}}); err != nil || !w.machines["w1"].wasReset {
			w.violation("the reset returns %v", err)
		}
	})
}
