package operation

import (
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/inventory"
)

// reinstallControlPlanes erases the disks of all control plane hosts.
func (w *clusterModel) reinstallControlPlanes() {
	for _, h := range w.input.Cluster.With(v1alpha1.ControlPlane) {
		f := w.machines[h.Name].facts
		f.Identity = facts.Identity{Machine: "new machine of " + h.Name}
		f.Kubernetes = facts.Kubernetes{}
		f.Inventory = nil
		w.machines[h.Name] = newMachine(f)
	}
}

// After the loss of all control planes, an apply starts no step, and a restore brings the cluster back.
func TestOnlyRestoreFollowsALostControlPlane(t *testing.T) {
	for _, name := range []string{"restore in place", "restore with dedicated etcd"} {
		t.Run(name, func(t *testing.T) {
			s := newCommandScenario(t, exploredCommands()[name])
			synctest.Test(t, func(t *testing.T) {
				w := newModel(t, s, trial{})
				w.reinstallControlPlanes()
				p := w.plan()
				if len(p.Steps) > 0 || len(p.Problems) != 1 || p.Problems[0].Reason != condition.ControlPlaneLost {
					w.violation("the plan has %d steps and the findings %v", len(p.Steps), p.Problems)
				}
				if err := w.apply(); err == nil || w.started > 0 {
					w.violation("the apply started %d steps, and returned %v", w.started, err)
				}
				restoreCommand{}.try(w)
			})
		})
	}
}

func TestNewestBackupOfSurvivors(t *testing.T) {
	kept := func(name, clusterID string, verdict backup.Verdict) KeptBackup {
		return KeptBackup{Info: backup.Info{Name: name, ClusterID: clusterID}, Verdict: verdict, Stores: []string{"s3"}}
	}
	all := []KeptBackup{kept("b3", "y", backup.Verified), kept("b2", "x", backup.Verified),
		kept("b1", "x", backup.Verified), kept("forged", "z", backup.Invalid)}
	for id, want := range map[string]inventory.BackupSearch{
		"y": {Done: true, Name: "b3", Where: "s3"},
		"x": {Done: true, Name: "b2", Where: "s3", Shadowed: true},
		"z": {Done: true},
	} {
		if got := newestBackupOf(all, []string{id}); got != want {
			t.Errorf("newestBackupOf(%s) = %+v; want %+v", id, got, want)
		}
	}
}
