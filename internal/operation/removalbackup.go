package operation

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

const removalBackupStep = "backup before removals"

// removalBackup returns the steps that can back up the cluster before an apply removes something. They run on the
// control plane nodes that stay, with the settings of the last apply, because the cluster file may be the mistake.
func removalBackup(v engine.Snapshot) engine.Backup {
	var attempts []plan.Step
	for _, h := range v.Cluster.With(v1alpha1.ControlPlane) {
		if f := v.Hosts[h.Name]; f.Kubernetes.Backups {
			attempts = append(attempts, plan.Step{StepID: plan.StepID{Host: h.Name, Name: removalBackupStep},
				Resources: []resource.Resource{etcdmember.BackupTaken{Since: f.Clock}}})
		}
	}

	// One member that reports a quorum and no alarm is enough, even on a host that is no longer in the cluster file.
	etcdHealthy := false
	for _, hosts := range []map[string]facts.Host{v.Hosts, v.Former} {
		for _, h := range hosts {
			etcdHealthy = etcdHealthy || (h.Kubernetes.Etcd.Quorum && len(h.Kubernetes.Etcd.Alarms) == 0)
		}
	}

	switch {
	case v.Cluster.Etcd.External.Wanted():
		return engine.Backup{Unavailable: "etcd is external"}
	case len(attempts) == 0:
		return engine.Backup{Unavailable: "backups are not set up on any reachable control plane node that stays"}
	case !etcdHealthy:
		return engine.Backup{Unavailable: "etcd is not healthy"}
	}
	return engine.Backup{Attempts: attempts}
}
