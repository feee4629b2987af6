package hostprep

import "github.com/kubewright/kubewright/internal/component"

// Component is host preparation, which installs the packages and opens the ports of all components.
func Component() component.Component { return component.Component{Steps: Steps, PreparesHosts: true} }
