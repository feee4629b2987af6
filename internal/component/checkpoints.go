package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource/checkpoint"
)

// Managers are the settings of the CPU manager and the memory manager that kubelets are to have.
func (c Context) Managers() facts.Managers {
	k := c.Cluster.Kubelet
	return checkpoint.ManagersOf(map[string]any{"kubeReserved": k.KubeReserved, "systemReserved": k.SystemReserved},
		k.Config)
}

// StaleCheckpoints says whether the kubelet of a host has checkpoints that it would not start with under them.
func (c Context) StaleCheckpoints(h v1alpha1.Host) bool {
	is := c.Hosts[h.Name].Kubernetes.Checkpoints
	return is != facts.Checkpoints{} && len(checkpoint.Stale(is, c.Managers())) > 0
}

// DropsCheckpointsLast says whether a node loses them when all else is settled, and it is drained. A kubelet that is
// down loses them first instead: it could end no Pod, and they may be why it is down. So does a node that is still
// drained for another runtime, which all other drains wait for.
func (c Context) DropsCheckpointsLast(h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return k.Joined && c.Cluster.IsNode(h) && c.steady(h) && !k.Checkpoints.Down && c.StaleCheckpoints(h) &&
		!c.RuntimeUnproven(h)
}

// CheckpointsUnproven says whether the kubelet of a node lost a checkpoint and has not got far enough to write the next
// one. Most likely it refuses its new settings, and so would the next kubelet.
func (c Context) CheckpointsUnproven(h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return k.Joined && k.Checkpoints.Down && (k.Checkpoints.CPU.Policy == "" || k.Checkpoints.Memory.Policy == "") &&
		!c.Drains(h)
}
