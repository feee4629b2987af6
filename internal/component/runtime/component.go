package runtime

import "github.com/kubewright/kubewright/internal/component"

// Component is the container runtime, which loads the images of all components.
func Component() component.Component {
	return component.Component{
		PreparesHosts: true,
		Steps:         Steps,
	}
}
