package backups

import "github.com/kubewright/kubewright/internal/component"

// Component is scheduled backups.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
	}
}
