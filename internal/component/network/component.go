package network

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
)

// Component is the Pod network, by the plugin that the cluster file names.
func Component() component.Component {
	return component.Component{
		Steps:  Steps,
		Ports:  ports,
		Images: component.OnNodes("flannel"),
	}
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !in.Cluster.IsNode(h) {
		return nil
	}
	return pluginOf(in.Cluster).ports
}
