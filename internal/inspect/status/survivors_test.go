package status

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/inventory"
)

func TestLostControlPlaneHidesItsSymptoms(t *testing.T) {
	w := newWorld(t)
	w.hosts["w1"] = facts.Host{Identity: facts.Identity{Cluster: "x", ClusterName: w.cluster.Name}}
	for _, name := range []string{"cp1", "cp2", "cp3"} {
		w.hosts[name] = facts.Host{}
	}
	w.hosts["w2"] = w.hosts["w1"]
	w.stopAPI()
	w.newestBackup = inventory.BackupSearch{Done: true, Name: "nightly", Where: "w1"}

	got := w.statusData.status().Findings
	if len(got) != 1 || got[0].Reason != condition.ControlPlaneLost || !strings.Contains(got[0].Remedy, "nightly") {
		t.Errorf("with fresh control planes, the findings are %v; want only ControlPlaneLost, with the backup", got)
	}

	w.makeUnreachable("cp2")
	got = w.statusData.status().Findings
	if len(got) != 2 || got[0].Reason != condition.HostUnreachable || got[1].Reason != condition.StateUnknown {
		t.Errorf("with cp2 off, the findings are %v; want HostUnreachable and StateUnknown", got)
	}
}
