package kubelet

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// checkpointsUnproven reports whether a node's kubelet is down and has not written a new CPU or memory manager
// checkpoint since the old one was deleted. This kubelet probably rejects its new settings, and the kubelets on other
// nodes would too.
func checkpointsUnproven(c component.Context, h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return k.Joined && k.Checkpoints.Down && (k.Checkpoints.CPU.Policy == "" || k.Checkpoints.Memory.Policy == "") &&
		!transition.Drains(c, h)
}

// checkpoints returns a resource that removes the CPU and memory manager checkpoints that the kubelet would reject
// under the new configuration. With the static CPU policy a checkpoint can become stale during the run: a Pod evicted
// from another node may land here and get a CPU that is about to be reserved.
func checkpoints(in component.Context, h v1alpha1.Host, config files.File) []resource.Resource {
	static := in.Hosts[h.Name].Kubernetes.Checkpoints.CPU.Policy == checkpoint.StaticCPUs
	if !transition.StaleCheckpoints(in, h) && !static {
		return nil
	}
	return []resource.Resource{checkpoint.Valid{Config: config, Wanted: transition.Managers(in.Cluster, h),
		EndFirst: endFirst(in, h)}}
}

// checkpointFindings returns a warning about the effect of stale checkpoints on a node.
func checkpointFindings(in component.Context, h v1alpha1.Host) []plan.Finding {
	if !transition.StaleCheckpoints(in, h) || !in.Hosts[h.Name].Kubernetes.Joined {
		return nil
	}
	how := "the node will be drained first"
	if !transition.Drains(in, h) {
		how = "the node cannot be drained, so its Pods keep running and may be assigned different CPUs"
	}
	return []plan.Finding{{Host: h.Name, Severity: plan.Risky,
		Message: "the old CPU manager or memory manager checkpoint will be removed, because the kubelet cannot start " +
			"with it; " + how}}
}
