package etcd

import "github.com/kubewright/kubewright/internal/component"

// Component is etcd, and the etcd for events.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
	}
}
