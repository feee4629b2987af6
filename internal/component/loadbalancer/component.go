package loadbalancer

import "github.com/kubewright/kubewright/internal/component"

// Component is the API endpoint.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
	}
}
