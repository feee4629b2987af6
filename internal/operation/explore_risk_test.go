package operation

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

// destructiveKinds lists the kinds with changes that a later apply cannot undo. The exploration does not rely on the
// registered traits, so that it notices a kind whose risk is understated.
func destructiveKinds() []resource.Resource {
	return []resource.Resource{
		etcdmember.Absent{}, etcdmember.Retired{}, etcdmember.StaleData{}, drain.NodeAbsent{}, credential.NoCAKey{},
		checkpoint.Valid{}, staticpod.Stopped{}, container.RuntimeSwitch{}, container.RootMoved{},
		containerd.StoreRebuilt{}, reboot.Command{}, helm.Release{}, helm.Removed{}, objectset.Leftovers{},
		objectset.Pruned{}, objectset.RemovedAddons{},
		container.Replaced{},
	}
}

func isDestructive(r resource.Resource) bool {
	kind := r.ID().Kind
	return slices.ContainsFunc(destructiveKinds(), func(d resource.Resource) bool { return d.ID().Kind == kind })
}

func TestDestructiveKindsStateTheirRisk(t *testing.T) {
	for _, r := range destructiveKinds() {
		if risk := kinds.TraitsOf(r.ID()).Risk; risk != resource.RiskDestructive && risk != resource.RiskPrune {
			t.Errorf("%T is not registered as destructive", r)
		}
	}
}

func TestApplyStartsWithABackupOnlyIfHostsLeave(t *testing.T) {
	for name, r := range alltest.Topologies(t) {
		s := newScenario(t, r)
		leaves := len(s.input.Leaving) > 0
		if !leaves && name != "running, nothing changes" {
			continue
		}
		synctest.Test(t, func(t *testing.T) {
			w := newModel(t, s, trial{rollout: true})
			if err := w.apply(); err != nil || w.backedUpFirst != leaves {
				t.Errorf("%s: a backup was the first step: %t; apply returned %v", name, w.backedUpFirst, err)
			}
		})
	}
}

func TestNoBackupIsAttemptedThatCannotWork(t *testing.T) {
	c := alltest.Topologies(t)["running, nothing changes"].Input(t).Cluster
	for name, k := range map[string]facts.Kubernetes{
		"no quorum":  {Backups: true},
		"an alarm":   {Backups: true, Etcd: facts.Etcd{Quorum: true, Alarms: []string{"NOSPACE"}}},
		"not set up": {Etcd: facts.Etcd{Quorum: true}},
	} {
		got := removalBackup(engine.Snapshot{Cluster: c, Hosts: map[string]facts.Host{"cp1": {Kubernetes: k}}})
		if len(got.Attempts) > 0 || got.Unavailable == "" || got.Off {
			t.Errorf("%s: removalBackup() = %+v; want no attempts, and the reason", name, got)
		}
	}
}

func TestRemovalsNeedNoBackupIfBackupsAreOff(t *testing.T) {
	for name, c := range map[string]struct {
		disabled bool
		host     facts.Kubernetes
		off      bool
	}{
		"disabled":                   {disabled: true, host: facts.Kubernetes{Formed: true}, off: true},
		"disabled only in this file": {disabled: true, host: facts.Kubernetes{Formed: true, Backups: true}},
		"the settings are lost":      {host: facts.Kubernetes{Formed: true}},
		"the creation has failed":    {off: true},
	} {
		file := alltest.Topologies(t)["running, nothing changes"].Input(t).Cluster
		file.Backup.Disabled = c.disabled
		got := removalBackup(engine.Snapshot{Cluster: file, Hosts: map[string]facts.Host{"cp1": {Kubernetes: c.host}}})
		if got.Off != c.off {
			t.Errorf("%s: removalBackup() = %+v; want Off to be %t", name, got, c.off)
		}
	}
}

func TestOnlyControlPlaneIsBackedUpBeforeItIsReplaced(t *testing.T) {
	old := facts.Host{Kubernetes: facts.Kubernetes{Backups: true, Formed: true, Etcd: facts.Etcd{Quorum: true}}}
	got := removalBackup(engine.Snapshot{
		Cluster: alltest.Topologies(t)["running, nothing changes"].Input(t).Cluster,
		Hosts:   map[string]facts.Host{"cp1": {}}, Former: map[string]facts.Host{"old": old},
		Leaving: []facts.Leaver{{Name: "old", Roles: []string{string(v1alpha1.ControlPlane)}, Host: &old}},
	})
	if len(got.Attempts) != 1 || got.Attempts[0].Host != "old" {
		t.Errorf("removalBackup() = %+v; want an attempt on the host that leaves", got)
	}
}
