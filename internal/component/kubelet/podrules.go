package kubelet

import (
	"net"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/ownpods"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
)

// podRules returns resources that make the kubelet restart Pods whose nftables rules were flushed. In iptables mode,
// kube-proxy and flannel detect a flush themselves. hostPort rules are lost in both modes.
func podRules(in component.Context) []resource.Resource {
	list := []resource.Resource{container.HostPorts{}}
	if in.Cluster.ProxyMode() != v1alpha1.NFTables {
		return list
	}

	if !in.Cluster.KubeProxy.Disabled {
		list = append(list,
			podnetwork.PodRules{Label: "k8s-app", App: "kube-proxy", Chain: "KUBE-SERVICES",
				Metrics: "http://" + net.JoinHostPort(component.KubeProxyLoopback(in.Cluster), "10249") + "/metrics"})
	}
	if in.Cluster.Network.Plugin == v1alpha1.Flannel {
		list = append(list,
			podnetwork.PodRules{Label: "app", App: "flannel", Chain: "FLANNEL-FWD"})
	}
	return list
}

// workingPods returns the resources that restart the add-ons on h that run but do not work.
func workingPods(in component.Context, h v1alpha1.Host) []resource.Resource {
	workloads := in.All.Workloads(in.Cluster)
	if len(workloads) == 0 {
		return nil
	}
	list := []resource.Resource{ownpods.Responsive{Workloads: workloads}}

	// A restore and the replacement of a stolen key make the API reject tokens, and renew them in steps of their own.
	if in.Restore == nil && in.Restored == nil && !in.Urgent {
		list = append(list, ownpods.Tokens{Workloads: workloads, Node: h.Name, API: kubeletAPI(in.Cluster, h)})
	}
	return list
}
