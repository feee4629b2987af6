package transition

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
)

// Managers returns the desired settings of the kubelet's CPU manager and memory manager.
func Managers(c *cluster.Cluster, h v1alpha1.Host) facts.Managers {
	k := c.KubeletOf(h)
	return checkpoint.ManagersOf(map[string]any{"kubeReserved": k.KubeReserved, "systemReserved": k.SystemReserved},
		k.Config)
}

// StaleCheckpoints reports whether a host's kubelet has CPU or memory manager checkpoint files that would keep it from
// starting with the desired settings.
func StaleCheckpoints(c component.Context, h v1alpha1.Host) bool {
	current := c.Hosts[h.Name].Kubernetes.Checkpoints
	return current != facts.Checkpoints{} && len(checkpoint.Stale(current, Managers(c.Cluster, h))) > 0
}

// DropsCheckpointsLast reports whether a kubelet's stale CPU or memory manager checkpoints are deleted after all other
// changes and a drain. They are deleted first instead if the kubelet is down, because it could not evict Pods and the
// checkpoints may be the cause. They are also deleted first on a node that is still drained for a runtime change,
// because all other drains wait for that node.
func DropsCheckpointsLast(c component.Context, h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return k.Joined && c.Cluster.IsNode(h) && steady(c, h) && !k.Checkpoints.Down && StaleCheckpoints(c, h) &&
		!RuntimeUnproven(c, h)
}
