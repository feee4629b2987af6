package dns

import "github.com/kubewright/kubewright/internal/component"

// Component is CoreDNS.
func Component() component.Component {
	return component.Component{
		Steps:  Steps,
		Images: component.OnNodes("coredns"),
	}
}
