package hostprep

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
)

// Component returns the host preparation component, which also installs the packages and opens the ports that the other
// components need.
func Component() component.Component {
	return component.Component{Name: "host preparation", Steps: Steps, PreparesHosts: true, Ports: sharePort}
}

// sharePort returns the port on which agents serve the bundle to each other. It names no process, because a run also
// works if the port is in use.
func sharePort(in component.Context, _ v1alpha1.Host) []component.Port {
	if !in.Cluster.SharesBundle() {
		return nil
	}
	return []component.Port{component.TCP(v1alpha1.SharePort, "")}
}
