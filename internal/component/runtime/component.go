package runtime

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
)

// Component is the container runtime, which loads the images of all components.
func Component() component.Component {
	return component.Component{
		PreparesHosts: true,
		Steps:         Steps,
		Packages:      packages,
		Images:        func(component.Context, v1alpha1.Host) []string { return []string{"pause"} },
	}
}

func packages(in component.Context, h v1alpha1.Host) []string {
	if !needed(h) {
		return nil
	}
	return engineOf(in.Cluster).packages(in.Hosts[h.Name])
}
