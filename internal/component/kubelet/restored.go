package kubelet

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// restored has the kubelet of a node restart when the API is back after a restore. It would not list Pods again for
// minutes, as it waits ever longer for an API that is gone, and until then Services lead to the addresses that Pods had
// at the time of the backup.
func restored(in component.Context, h v1alpha1.Host) []resource.Resource {
	if in.Restored == nil || !in.Hosts[h.Name].Kubernetes.Joined || !in.Cluster.IsNode(h) {
		return nil
	}
	return []resource.Resource{files.Noticed{What: "the state of the API", Event: "restore " + in.Restored.ID}}
}
