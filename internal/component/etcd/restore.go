package etcd

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Restored is the name of the step that creates a member's data directory from a backup.
const Restored = "etcd restored"

// RestoredOn returns the condition that the data of all members has been restored. No member starts before then.
func RestoredOn(e cluster.EtcdCluster) plan.Prerequisite {
	c := plan.Prerequisite{Name: "all members of etcd have the state of the backup"}
	for _, h := range e.Hosts {
		c.Of = append(c.Of, plan.StepID{Host: h.Name, Name: Restored})
	}
	return c
}

// restoreSteps returns the steps that restore each member's data from the backup.
func restoreSteps(in Input) ([]plan.Step, error) {
	const name = "etcdutl"
	if !in.Bundle.HasProgram(name) {
		return nil,
			fmt.Errorf("the bundle for Kubernetes %s does not contain the %s binary; create it again with %s",
				in.Bundle.Kubernetes, name, in.Bundle.Request())
	}

	var steps []plan.Step
	for _, h := range in.Etcd.Hosts {
		program, _ := component.Program(in.BundleOf(h), name)
		restoredData := etcdmember.Restored{
			Backup: in.Restore.Backup, Restore: in.Restore.ID,
			Bump: in.Restore.Bump, // raises the revision, which must never decrease
			Name: h.Name, PeerURL: in.Etcd.PeerURL(h), Cluster: initialCluster(in.Etcd),
		}
		steps = append(steps, plan.Step{
			StepID:    plan.StepID{Host: h.Name, Name: Restored},
			Order:     plan.Order{Requires: in.First(h.Name)},
			Resources: []resource.Resource{dataDirectory(in.Etcd), program, restoredData},
		})
	}
	return steps, nil
}

// dataDirectory returns the resource for a member's data directory.
func dataDirectory(e cluster.EtcdCluster) resource.Resource {
	return files.Directory{Path: e.DataDir, Mode: 0o700, Purge: true}
}
