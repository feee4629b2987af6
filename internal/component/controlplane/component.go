package controlplane

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Component is the API server, the controller manager and the scheduler.
func Component() component.Component {
	return component.Component{
		Steps:     Steps,
		Ports:     ports,
		Probes:    probes,
		Withholds: withholds,
		Images: component.On(func(_ *cluster.Cluster, h v1alpha1.Host) bool {
			return slices.Contains(h.Roles, v1alpha1.ControlPlane)
		}, component.ControlPlanePods()...),
	}
}

// withholds returns the goals that an unreachable API server prevents. It may return at any time, with an older version
// and with the etcd members that it knew.
func withholds(in component.Context, h v1alpha1.Host) []plan.Goal {
	if !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return nil
	}
	goals := []plan.Goal{component.APIVersionsKnown, component.RepointedEvents}
	if !in.Cluster.HasMember(h) {
		goals = append(goals, component.Repointed)
	}
	return goals
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	api := in.Cluster.Cluster.APIServer.Port
	switch {
	case slices.Contains(h.Roles, v1alpha1.ControlPlane):
		return []component.Port{component.TCP(api, "kube-apiserver"),
			component.LocalTCP(controllerManagerPort, "kube-controller"),
			component.LocalTCP(schedulerPort, "kube-scheduler")}
	case component.Serves(in.Hosts[h.Name]): // others use its API server until that has stopped
		return []component.Port{component.TCP(api, "")}
	}
	return nil
}

// probes ask the controller manager and the scheduler. Whether the API server is ready is a fact of its host.
func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return nil
	}
	return []resource.Probe{healthy(controllerManager, c.ControllerManager.ExtraArgs, controllerManagerPort),
		healthy(scheduler, c.Scheduler.ExtraArgs, schedulerPort)}
}
