package authority

import "github.com/kubewright/kubewright/internal/component"

// Component is the CAs.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
	}
}
