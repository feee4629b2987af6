package runtime

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

// Component returns the container runtime component, which also loads the images of all components.
func Component() component.Component {
	return component.Component{
		Name:          "container runtime",
		PreparesHosts: true,
		Steps:         Steps,
		Packages:      packages,
		Images:        func(component.Context, v1alpha1.Host) []string { return []string{"pause"} },
		Probes:        probes,
		Reports:       reports,
	}
}

func packages(in component.Context, h v1alpha1.Host) []string {
	if !needed(h) {
		return nil
	}
	return engineOf(in.Cluster.RuntimeOf(h)).packages(in.Hosts[h.Name])
}

func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !needed(h) {
		return nil
	}
	return engineOf(c.RuntimeOf(h)).ensures
}

// reports returns the report on control plane and etcd static Pods, which the runtime can provide even while the API is
// down.
func reports(_ *cluster.Cluster, h v1alpha1.Host) []resource.Report {
	if !slices.Contains(h.Roles, v1alpha1.ControlPlane) && !slices.Contains(h.Roles, v1alpha1.Etcd) {
		return nil
	}
	return []resource.Report{staticpod.Report{}}
}
