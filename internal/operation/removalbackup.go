package operation

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

const removalBackupStep = "backup before removals"

// removalBackup returns the steps that can back up the cluster before an apply removes something. They use the settings
// of the last apply, because the cluster file may be the mistake.
func removalBackup(v engine.Snapshot) engine.Backup {
	// One member that reports a quorum and no alarm is enough, even on a host that is no longer in the cluster file.
	etcdHealthy := false
	etcdFormed := false
	for _, hosts := range []map[string]facts.Host{v.Hosts, v.Former} {
		for _, h := range hosts {
			etcdHealthy = etcdHealthy || (h.Kubernetes.Etcd.Quorum && len(h.Kubernetes.Etcd.Alarms) == 0)
			etcdFormed = etcdFormed || h.Kubernetes.Formed
		}
	}

	attempts := backupAttempts(v)
	switch {
	case v.Cluster.Etcd.External.Wanted():
		return engine.Backup{Unavailable: "etcd is external", Off: true}
	case len(attempts) > 0 && etcdHealthy:
		return engine.Backup{Attempts: attempts}
	case len(attempts) > 0:
		return engine.Backup{Unavailable: "etcd is not healthy"}
	case v.Cluster.Backup.Disabled:
		return engine.Backup{Unavailable: "backups are disabled", Off: true}
	case !etcdFormed && !etcdHealthy: // the creation of the cluster has failed, and there is no data to lose
		return engine.Backup{Unavailable: "etcd has not started yet", Off: true}
	}
	return engine.Backup{Unavailable: "backups are not set up on any reachable control plane node"}
}

// backupAttempts returns a step for each reachable control plane node that stays and has backup settings. If there is
// none, as when the only control plane host is replaced, it uses those that leave. Their backup reaches the stores, and
// stays on the host until its replacement works.
func backupAttempts(v engine.Snapshot) (attempts []plan.Step) {
	add := func(name string, f facts.Host) {
		if f.Kubernetes.Backups {
			attempts = append(attempts, plan.Step{StepID: plan.StepID{Host: name, Name: removalBackupStep},
				Resources: []resource.Resource{etcdmember.BackupTaken{Since: f.Clock}}})
		}
	}
	for _, h := range v.Cluster.With(v1alpha1.ControlPlane) {
		add(h.Name, v.Hosts[h.Name])
	}
	if len(attempts) > 0 {
		return attempts
	}

	for _, l := range v.Leaving {
		if l.Host != nil && slices.Contains(l.Roles, string(v1alpha1.ControlPlane)) {
			add(l.Name, *l.Host)
		}
	}
	return attempts
}
