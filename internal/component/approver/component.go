package approver

import "github.com/kubewright/kubewright/internal/component"

// Component is the approver of kubelets' serving certificates.
func Component() component.Component {
	return component.Component{
		Steps:  Steps,
		Images: component.OnNodes("kubewright-approver"),
	}
}
