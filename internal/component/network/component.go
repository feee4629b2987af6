package network

import "github.com/kubewright/kubewright/internal/component"

// Component is the Pod network, by the plugin that the cluster file names.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
	}
}
