package kubelet

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
)

// Component is the kubelet.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
		Ports: ports,
	}
}

// ports are for health, and for logs, exec and metrics, which nobody asks of a standalone kubelet.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !in.Cluster.HasKubelet(h) {
		return nil
	}
	return []component.Port{component.LocalTCP(10248, "kubelet"),
		{Protocol: "tcp", Number: 10250, Process: "kubelet", Open: in.Cluster.IsNode(h)}}
}
