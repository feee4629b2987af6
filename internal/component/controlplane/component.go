package controlplane

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Component returns the component for the API server, the controller manager and the scheduler.
func Component() component.Component {
	return component.Component{
		Name:      "control plane",
		Steps:     Steps,
		Ports:     ports,
		Probes:    probes,
		Withholds: withholds,
		Outages:   outages,
		Images: component.On(func(_ *cluster.Cluster, h v1alpha1.Host) bool {
			return slices.Contains(h.Roles, v1alpha1.ControlPlane)
		}, component.ControlPlanePods()...),
	}
}

// withholds returns the goals that cannot be reached while the API server on h is unreachable. That API server may come
// back at any time, with an older version and an outdated list of etcd members.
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

func outages(in component.Context, h v1alpha1.Host) []plan.Outage {
	if !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return nil
	}
	return []plan.Outage{component.APIServerOutage(in.Cluster, h.Name)}
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	api := in.Cluster.Cluster.APIServer.Port
	switch {
	case slices.Contains(h.Roles, v1alpha1.ControlPlane):
		return []component.Port{component.TCP(api, "kube-apiserver"),
			component.LocalTCP(controllerManagerPort, "kube-controller"),
			component.LocalTCP(schedulerPort, "kube-scheduler")}
	// clients use a former control plane node's API server until it stops
	case component.HasAPIServer(in.Hosts[h.Name]):
		return []component.Port{component.TCP(api, "")}
	}
	return nil
}

// probes returns health checks for the controller manager and the scheduler. API server readiness is part of the host
// facts.
func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return nil
	}
	return []resource.Probe{healthProbe(controllerManager, c.ControllerManager.ExtraArgs, controllerManagerPort),
		healthProbe(scheduler, c.Scheduler.ExtraArgs, schedulerPort)}
}
