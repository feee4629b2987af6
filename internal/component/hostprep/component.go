package hostprep

import "github.com/kubewright/kubewright/internal/component"

// Component returns the host preparation component, which also installs the packages and opens the ports that the other
// components need.
func Component() component.Component {
	return component.Component{Name: "host preparation", Steps: Steps, PreparesHosts: true}
}
