package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Runtime returns the desired container runtime of a host.
func (c Context) Runtime(h v1alpha1.Host) facts.ContainerRuntime {
	return facts.RuntimeNamed(c.Cluster.RuntimeOf(h).Name)
}
