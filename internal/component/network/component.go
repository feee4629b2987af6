package network

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Component is the Pod network, by the plugin that the cluster file names.
func Component() component.Component {
	return component.Component{
		Steps:    Steps,
		Ports:    ports,
		Images:   component.OnNodes("flannel"),
		Probes:   Probes,
		Rollouts: rollouts,
		// of flannel, and of the CNI plugins bridge and portmap
		Links:  []string{bridge, "flannel.1", "flannel-v6.1"},
		Tables: []string{"ip flannel-ipv4", "ip6 flannel-ipv6", "inet cni_plugins_masquerade", "inet cni_hostport"},
		Chains: []string{"FLANNEL-", "CNI-"},
	}
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !in.Cluster.IsNode(h) {
		return nil
	}
	return pluginOf(in.Cluster).ports
}

func rollouts(c *cluster.Cluster, api kubeapi.API) []kubeapi.Rollout {
	if p := pluginOf(c); p.rollouts != nil {
		return p.rollouts(c, api)
	}
	return nil
}
