package operation

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/operation/rollback"
)

func TestOnlyAFailedCanaryIsRolledBackAutomatically(t *testing.T) {
	for s, want := range map[setting]bool{crashesKubelet: true, breaksNetwork: true, breaksNewPods: true,
		breaksApplication: false, locksOut: false, harmlessKubelet: false} {
		shape := fleetShape{3, 2, wholeCluster}
		shape.operate(t, shape.scenario(t), func(o *operator) {
			o.rollsBack = true
			if o.edit(s, wholeCluster); s == harmlessKubelet {
				o.inject(injection{kind: stepFails, host: "w1", subject: "beforeDrain"})
			}
			left, failed := errors.AsType[*engine.IncompleteError](o.apply())
			if !failed || want != slices.ContainsFunc(left.Result.Failed,
				func(f run.Failure) bool { return blamesChange(f, left.Plan, o.storedProofs()) }) {
				t.Errorf("%s: want a rollback: %t, after %v", s, want, left)
			}
		})
	}
}

// assets describes the membership, etcd data and keys of every host.
func (o *operator) assets() map[string]string {
	assets := map[string]string{}
	for name, m := range o.machines {
		assets[name] = fmt.Sprint(m.registered, m.wasReset, m.data, o.member(facts.MainEtcd, name) >= 0,
			m.facts.Kubernetes.Settings[facts.EtcdKeys])
	}
	return assets
}

// rollback returns to the file that is being edited, and must keep all assets. checkStop guards the quorum.
func (o *operator) rollback(from *v1alpha1.Cluster) error {
	a := o.applyOperation()
	before := o.assets()
	a.File = []byte(o.file)
	a.RollingBack = true
	a.LiftsHolds = true
	if err := o.lock(o.input.Cluster.CoreHosts()); err != nil {
		return err
	}

	r := rollback.Target{Spec: o.input.Cluster.Cluster, Latest: from}
	change := rollback.Change{State: upgrade.State{Cluster: o.input.Cluster}}
	if err := cmp.Or(r.CheckFile(from, ""), r.CheckPlan(change, r.Log, o.planOf(a))); err != nil {
		return err
	}

	err := o.do("rollback", func() error { return o.lockAndRun(a) })
	if after := o.assets(); !maps.Equal(before, after) {
		o.violation("the rollback turns %v into %v", before, after)
	}
	return err
}

func TestRollbackKeepsAHostThatApplyRemoves(t *testing.T) {
	shape := fleetShape{3, 2, ""}
	s := shape.scenario(t)
	synctest.Test(t, func(t *testing.T) {
		o := &operator{clusterModel: newModel(t, s, trial{}), shape: shape}
		o.healed = true
		o.edit("", "")
		o.succeeds(o.apply())
		latest, before := o.input.Cluster.Cluster, o.assets()
		o.shape.workers--
		o.edit("", "")
		o.failsWith(o.rollback(latest), "the hosts, their roles or their addresses differ")
		o.failsWith(o.rollback(o.input.Cluster.Cluster), "w2 would be removed") // only the plan shows the host
		if o.succeeds(o.apply()); maps.Equal(before, o.assets()) {
			o.violation("the removal of a host goes unnoticed")
		}
	})
}

func TestRestoreRecordsItsInputs(t *testing.T) {
	r := Restore{Apply: Apply{Reference: &bundle.Bundle{Kubernetes: "v1.37.1"}}}
	op, _ := r.begin(engine.Snapshot{Cluster: &cluster.Cluster{Cluster: &v1alpha1.Cluster{}}},
		openedBackup{Archive: &backup.Archive{}}, "id")
	if got := op.apply.inputs; got == nil || got.Kubernetes != "v1.37.1" {
		t.Errorf("got the inputs %v", got)
	}
}
