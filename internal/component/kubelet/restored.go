package kubelet

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// restored returns a resource that restarts a node's kubelet once the API is back after a restore. Otherwise the
// kubelet, which backs off while the API is down, would not relist Pods for minutes. Until it does, Services point to
// the addresses that Pods had at the time of the backup.
func restored(in component.Context, h v1alpha1.Host) []resource.Resource {
	if in.Restored == nil || !in.Hosts[h.Name].Kubernetes.Joined || !in.Cluster.IsNode(h) {
		return nil
	}
	return []resource.Resource{files.EventMarker{What: "the state of the API", Event: "restore " + in.Restored.ID}}
}

// onlyRelists reports whether a kubelet restarts only to relist its Pods. That holds on control plane hosts at the end
// of a restore, whose earlier stage has already run the kubelets as they are configured. Such a restart tries no
// change, so these kubelets need not take turns. It stops no Pod, except for add-ons whose settings are outdated.
func onlyRelists(in component.Context, h v1alpha1.Host) bool {
	return in.Restored != nil && slices.Contains(h.Roles, v1alpha1.ControlPlane) &&
		component.HasAPIServer(in.Hosts[h.Name]) && !restartsPods(in, h)
}
