package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource/checkpoint"
)

// Managers returns the desired settings of the kubelet's CPU manager and memory manager.
func (c Context) Managers() facts.Managers {
	k := c.Cluster.Kubelet
	return checkpoint.ManagersOf(map[string]any{"kubeReserved": k.KubeReserved, "systemReserved": k.SystemReserved},
		k.Config)
}

// StaleCheckpoints reports whether a host's kubelet has checkpoints that would keep it from starting with the desired
// settings.
func (c Context) StaleCheckpoints(h v1alpha1.Host) bool {
	is := c.Hosts[h.Name].Kubernetes.Checkpoints
	return is != facts.Checkpoints{} && len(checkpoint.Stale(is, c.Managers())) > 0
}

// DropsCheckpointsLast reports whether a node's stale checkpoints are deleted last, after all other changes and a
// drain. They are deleted first instead if the kubelet is down, because it could not evict Pods and the checkpoints may
// be the cause. The same applies to a node that is still drained for a runtime change, which all other drains wait for.
func (c Context) DropsCheckpointsLast(h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return k.Joined && c.Cluster.IsNode(h) && c.steady(h) && !k.Checkpoints.Down && c.StaleCheckpoints(h) &&
		!c.RuntimeUnproven(h)
}

// CheckpointsUnproven reports whether a node's kubelet is down and has not written a new checkpoint since its old one
// was deleted. It probably rejects its new settings, and the next kubelet would too.
func (c Context) CheckpointsUnproven(h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return k.Joined && k.Checkpoints.Down && (k.Checkpoints.CPU.Policy == "" || k.Checkpoints.Memory.Policy == "") &&
		!c.Drains(h)
}
