package loadbalancer

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// needs returns the goals that the step on h waits for.
func needs(in component.Context, h v1alpha1.Host) []plan.Goal {
	// An API server that is being removed must release the port first.
	list := []plan.Goal{component.Prepared(h.Name), component.CAs(h.Name), component.APIServerGone(h.Name)}
	if waitsForNewAPIServers(in, h) {
		list = append(list, component.NewAPIServers)
	}
	if in.Cluster.UsesEndpoint(h) && !in.Cluster.HoldsVIP(h) {
		list = append(list, component.VIPHeld)
	}
	return list
}

// waitsForNewAPIServers reports whether the load balancer on h is reconfigured only after the new API servers are up,
// which also delays the removal of old ones. HAProxy assumes that a newly added server is healthy, and when the first
// check fails it aborts the connections that it sent there or redispatched from there. A load balancer that is new, or
// on a new control plane node, has no clients yet and need not wait.
func waitsForNewAPIServers(in component.Context, h v1alpha1.Host) bool {
	f := in.Hosts[h.Name]
	added := slices.Contains(h.Roles, v1alpha1.ControlPlane) && !component.HasAPIServer(f)
	return in.Running && in.Cluster.Balancer(h) && f.EndpointServices.Balancer && !added
}

// held reports whether some VRRP host can hold the virtual IP without first stopping its API server. It is also true if
// no VRRP host is reachable or configured.
func held(in component.Context) bool {
	holders := in.Reachable(in.Cluster.VRRPHosts())
	return len(holders) == 0 ||
		slices.ContainsFunc(holders, func(h v1alpha1.Host) bool { return !transition.StopsAPIServer(in, h.Name) })
}

// provides returns the goals that the step on h contributes to. A host that must first stop its API server has no load
// balancer clients yet. The argument vipAvailable reports whether some host can hold the virtual IP without first
// stopping its API server.
func provides(in component.Context, h v1alpha1.Host, vipAvailable bool) []plan.Goal {
	c := in.Cluster
	stopsAPIServer := transition.StopsAPIServer(in, h.Name)
	var list []plan.Goal
	if c.HoldsVIP(h) {
		list = append(list, component.APIPort(h.Name)) // its current load balancer may still occupy the API port
		// A host that must first stop its API server counts only if no other host can hold the virtual IP.
		if !stopsAPIServer || !vipAvailable {
			list = append(list, component.VIPHeld)
		}
	}

	// The kubelet waits for this step if the host has not joined yet, or is about to lose its local API server. Any
	// other host already has a path to the API.
	if c.UsesLoadBalancer(h) && (stopsAPIServer || !in.Hosts[h.Name].Kubernetes.Joined) {
		list = append(list, component.APIPath(h.Name))
	}
	// Balanced means that the load balancers have the current list of control plane nodes. An API server stops only
	// after that, so a step that itself waits for an API server to stop must not provide this goal.
	if !stopsAPIServer && (c.Balancer(h) || vipAvailable) {
		list = append(list, component.Balanced)
	}
	return list
}
