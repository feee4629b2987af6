package kubeproxy

import "github.com/kubewright/kubewright/internal/component"

// Component is kube-proxy.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
	}
}
