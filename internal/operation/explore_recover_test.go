package operation

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// recoverCommand recovers the main etcd from one host, and then applies.
type recoverCommand struct {
	from          string
	corrupt, gone []string
}

func (c recoverCommand) loseQuorum(w *clusterModel) {
	for _, name := range c.corrupt {
		w.machines[name].corrupt[facts.MainEtcd] = true
	}
	for _, name := range c.gone {
		w.machines[name].gone = true
	}
}

func (c recoverCommand) try(w *clusterModel) {
	c.loseQuorum(w)
	err := c.run(w)
	onlyInterrupted := len(w.faults) == 1 && w.suffers(runIsInterrupted)
	if err != nil && onlyInterrupted && w.forcedAt > 0 && w.faults[0].at > w.forcedAt {
		w.violation("an interrupt ends the recovery after the new cluster was forced: %v", err)
	}
	w.heal()
	if err := c.run(w); err != nil {
		w.violation("the recovery does not converge: %v", err)
	}
	w.converge(w.apply())
}

// run does what RecoverEtcd does. It succeeds if there is nothing left to recover.
func (c recoverCommand) run(w *clusterModel) error {
	w.gather()
	if err := w.lock(component.Context{Hosts: w.gathered}.Reachable(w.input.Cluster.CoreHosts())); err != nil {
		return err
	}
	op, effects, err := newRecovery(w.snapshot(recovery{}.Needs()), bundle.NewSet(clustertest.Everything()),
		facts.MainEtcd, c.from)
	if err != nil {
		return err
	}

	w.reachedByRecovery = w.gathered
	if !effects.Again || !w.planOf(op.at(restartNormally)).Empty() {
		err = w.run(op)
	}
	if forced, quorum := w.machines[c.from].forced, w.quorum(facts.MainEtcd); err == nil && (forced || !quorum) {
		w.violation("the recovery reports success, with --force-new-cluster: %t, with a quorum: %t", forced, quorum)
	}
	return err
}

// forceNewCluster makes the member a cluster of its own, which is safe only after the other members have stopped.
func (a *action) forceNewCluster(etcd string) {
	for name := range a.reachedByRecovery {
		if m := a.machines[name]; m != a.m && (m.data[etcd] || m.facts.Kubernetes.Manifests[etcd+".yaml"] != "") {
			a.violation("%s forces a new cluster while %s has a member", a.step, name)
		}
	}
	a.members[etcd] = []facts.EtcdMember{a.members[etcd][a.member(etcd, a.step.Host)]}
	a.forcedAt = time.Since(a.start)
}

func TestInterruptWhileTheMemberStartsLeavesNoForceFlag(t *testing.T) {
	s := newCommandScenario(t, exploredCommands()["recover from corrupt members"])
	forcedAt := s.explore(t, trial{}).forcedAt
	s.explore(t, trial{faults: []injection{{kind: runIsInterrupted, at: forcedAt + time.Millisecond}}})
}

// A killed recovery cannot remove the flag, and the user may run apply next.
func TestApplyAddsNoMemberWhileTheForceFlagIsSet(t *testing.T) {
	s := newCommandScenario(t, exploredCommands()["recover from corrupt members"])
	c, forcedAt := s.command.(recoverCommand), s.explore(t, trial{}).forcedAt
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{faults: []injection{{kind: runIsKilled, at: forcedAt + time.Millisecond}}})
		c.loseQuorum(w)
		if err := c.run(w); err == nil || !w.machines[c.from].forced {
			t.Fatalf("the recovery was not killed with the flag set: %v", err)
		}
		w.heal()
		_ = w.apply() // it may refuse; the model checks each member that it adds
		if err := c.run(w); err != nil {
			w.violation("the recovery does not resume: %v", err)
		}
		w.converge(w.apply())
	})
}

// checkNotForced enforces that no member joins while another would drop it at its next start.
func (a *action) checkNotForced() {
	for name, m := range a.machines {
		if m.forced {
			a.violation("%s adds a member while %s has --force-new-cluster", a.step, name)
		}
	}
}
