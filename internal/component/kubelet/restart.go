package kubelet

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
)

// restartsPods reports whether a host's new kubelet will restart its control plane and etcd Pods. A kubelet derives a
// static Pod's UID from its own Go type for Pods, so a kubelet of another minor version treats the running Pods as
// orphans.
func restartsPods(c component.Context, h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return transition.OlderKubelet(c, h) && k.Kubelet && len(k.Manifests) > 0 && c.Cluster.RunsStaticPods(h)
}
