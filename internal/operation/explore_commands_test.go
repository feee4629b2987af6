package operation

import (
	"maps"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/operation/adopt"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
)

// An exploredCommand is what the user runs in a scenario.
type exploredCommand interface {
	// try runs the command with the model's faults, removes them, runs it again, and checks the results.
	try(w *clusterModel)
}

// commandCase is a command and the test cluster that it runs on.
type commandCase struct {
	topology func(*testing.T) alltest.Recorded
	// former names workers that are in the inventory and no longer in the cluster file.
	former  []string
	command exploredCommand
}

// exploredCommands returns the cases of all commands other than apply, by name.
func exploredCommands() map[string]commandCase {
	named := func(name string) func(*testing.T) alltest.Recorded {
		return func(t *testing.T) alltest.Recorded { return alltest.Topologies(t)[name] }
	}
	steady := named("running, nothing changes")
	replaced := named("running, hosts are replaced")
	dedicated := func(t *testing.T) alltest.Recorded {
		r := alltest.Topologies(t)["running, etcd for events is added"]
		r.File = clustertest.DedicatedEtcdFile
		return r
	}

	single := func(t *testing.T) alltest.Recorded {
		r := alltest.Topologies(t)["one host"]
		r.Is = map[string]facts.Kubernetes{"cp1": steady(t).Is["cp1"]}
		alltest.WithEtcdMembers(r.Is, map[string]string{"cp1": "10.0.0.11"})
		return r
	}

	former := []string{"w3", "w4"}
	return map[string]commandCase{
		"adopt an older patch": {topology: adoptable(steady, "v1.37.0"), command: adoptCommand{}},
		"adopt one host":       {topology: adoptable(single, "v1.37.1"), command: adoptCommand{}},
		"abort an adoption":    {topology: adoptable(steady, "v1.37.1"), command: abortCommand{}},

		"restore in place":            {topology: steady, command: restoreCommand{}},
		"restore on one host":         {topology: single, command: restoreCommand{}},
		"restore with dedicated etcd": {topology: dedicated, command: restoreCommand{}},
		"restore onto other hosts":    {topology: replaced, command: restoreCommand{}},

		"recover from corrupt members": {topology: steady,
			command: recoverCommand{from: "cp1", corrupt: []string{"cp2", "cp3"}}},
		"recover with dedicated etcd": {topology: dedicated,
			command: recoverCommand{from: "e2", corrupt: []string{"e1", "e3"}}},
		"recover and replace a lost host": {topology: replaced,
			command: recoverCommand{from: "cp1", corrupt: []string{"cp2"}, gone: []string{"cp3"}}},

		"reset all hosts": {topology: steady, command: resetCommand{hosts: []string{"cp1", "cp2", "cp3", "w1", "w2"}}},
		"reset former hosts": {topology: steady, former: former,
			command: resetCommand{hosts: []string{"w1", "w3", "w4"}}},
		"reset a host of another cluster": {topology: steady,
			command: resetCommand{hosts: []string{"w1", "w2"}, foreign: "w1"}},
		"reset a member": {topology: steady, command: resetCommand{hosts: []string{"cp2", "w1"}, refused: true}},
		"reset a former host with a member": {topology: replaced,
			command: resetCommand{hosts: []string{"cp3"}, refused: true}},

		"forget one of two hosts":   {topology: steady, former: former, command: forgetCommand{"w3"}},
		"forget while hosts change": {topology: replaced, command: forgetCommand{"w2"}},

		"drain a worker":         {topology: steady, command: drainCommand{node: "w1"}},
		"drain a control plane":  {topology: steady, command: drainCommand{node: "cp1"}},
		"drain against a budget": {topology: steady, command: drainCommand{node: "w1", pinned: true}},

		"reboot all hosts":           {topology: steady, command: rebootCommand{scope: facts.RebootAll, run: "update"}},
		"reboot with dedicated etcd": {topology: dedicated, command: rebootCommand{scope: facts.RebootAll}},
		"reboot the only host":       {topology: single, command: rebootCommand{scope: facts.RebootAll, run: "update"}},
		"reboot a cordoned node": {topology: steady,
			command: rebootCommand{scope: facts.RebootNamed, hosts: []string{"cp1", "w2"}, cordoned: "w2"}},
		"reboot where needed": {topology: steady,
			command: rebootCommand{scope: facts.RebootNeeded, hosts: []string{"cp2", "w1"}}},
	}
}

func newCommandScenario(t *testing.T, c commandCase) *scenario {
	s := newScenario(t, c.topology(t))
	s.command = c.command
	s.existing = maps.Clone(s.existing)
	for _, name := range c.former {
		s.existing[name] = s.existing["w1"]
		s.input.Leaving = append(s.input.Leaving, facts.Leaver{Host: &facts.Host{Kubernetes: s.existing[name]},
			InventoryHost: facts.InventoryHost{Name: name, Roles: []string{"worker"}}})
	}
	return s
}

type applyCommand struct{}

func (applyCommand) try(w *clusterModel) {
	err := w.apply()
	if len(w.faults) > 0 {
		w.heal()
		err = w.apply()
	}
	w.converge(err)
}

// checkCommandChanges enforces the rules of the running operation about a resource that is about to change.
func (a *action) checkCommandChanges(r resource.Resource) {
	switch op := a.round.op.(type) {
	case restoration:
		a.checkRestoreChanges(op, r)
	case adopt.Stage:
		a.checkClaim(r)
	case Reset:
		if drain, _ := r.(drain.Drain); !slices.Contains(op.Hosts, drain.Node) {
			a.violation("%s changes %s during a reset", a.step, r.ID())
		}
	case Forget, forgetReset:
		a.checkForgetChanges(r)
	case Node:
		a.checkNodeChanges(op, r)
	}
}

// suffers reports whether a fault of one of the given kinds is injected, now or later.
func (w *clusterModel) suffers(kinds ...faultKind) bool {
	return slices.ContainsFunc(w.faults, func(f injection) bool { return slices.Contains(kinds, f.kind) })
}
