package kubelet

import "github.com/kubewright/kubewright/internal/component"

// Component is the kubelet.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
	}
}
