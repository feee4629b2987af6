package kubelet

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// podRules have the kubelet restart Pods whose rules of nftables were flushed. With iptables they notice it themselves.
func podRules(in component.Context) []resource.Resource {
	if in.Cluster.ProxyMode() != v1alpha1.NFTables {
		return nil
	}
	var list []resource.Resource
	if !in.Cluster.KubeProxy.Disabled {
		list = append(list,
			container.PodRules{Label: "k8s-app", App: "kube-proxy", Chain: "KUBE-SERVICES"})
	}
	if in.Cluster.Network.Plugin == v1alpha1.Flannel {
		list = append(list,
			container.PodRules{Label: "app", App: "flannel", Chain: "FLANNEL-FWD"})
	}
	return list
}
