package metricsserver

import "github.com/kubewright/kubewright/internal/component"

// Component is metrics-server.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
	}
}
