package kubelet

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/checkpoint"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// checkpoints removes those that the kubelet would refuse under a configuration. Under the static policy one may become
// stale during the run: a Pod of a drained node comes here, and gets a CPU that is about to be reserved.
func checkpoints(in component.Context, h v1alpha1.Host, config files.File) []resource.Resource {
	if !in.StaleCheckpoints(h) && in.Hosts[h.Name].Kubernetes.Checkpoints.CPU.Policy != checkpoint.StaticCPUs {
		return nil
	}
	return []resource.Resource{checkpoint.Valid{Config: config, Wanted: in.Managers(), EndFirst: endFirst(in, h)}}
}

// checkpointFindings say what stale checkpoints cost a host.
func checkpointFindings(in component.Context, h v1alpha1.Host) []plan.Finding {
	if !in.StaleCheckpoints(h) || !in.Hosts[h.Name].Kubernetes.Joined {
		return nil
	}
	how := "the node is drained first"
	if !in.Drains(h) {
		how = "the node cannot be drained, so its Pods stay and may get other CPUs"
	}
	return []plan.Finding{{Host: h.Name, Careful: true,
		Message: "its kubelet does not start with the old checkpoint of its CPU manager or memory manager, which is " +
			"removed; " + how}}
}
