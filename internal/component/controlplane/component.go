package controlplane

import "github.com/kubewright/kubewright/internal/component"

// Component is the API server, the controller manager and the scheduler.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
	}
}
