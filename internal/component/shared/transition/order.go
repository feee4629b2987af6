package transition

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// ManagesPods reports whether a host's running kubelet applies the changes to its static Pods before the kubelet itself
// is restarted. That is the case on a control plane node whose kubelet and API server are healthy: after a restart, a
// kubelet does not manage static Pods until an API server accepts it at the new address and with the new certificate,
// and a newer kubelet must not start before its API server.
//
// A healthy kubelet that is upgraded to a newer minor version is restarted last even if its static Pods are unhealthy,
// since they may be restarting after an interrupted upgrade. The same applies if the host's runtime change or the
// deletion of its kubelet checkpoints comes after all other changes.
func ManagesPods(c component.Context, h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return k.Kubelet && ((OlderKubelet(c, h) && len(k.Manifests) > 0) ||
		ChangesRuntimeLast(c, h) ||
		(k.API && slices.Contains(h.Roles, v1alpha1.ControlPlane)) ||
		(len(k.Manifests) > 0 && DropsCheckpointsLast(c, h)))
}

// steady reports whether a host is currently healthy, so that a change of its kubelet or runtime can wait for all other
// changes.
func steady(c component.Context, h v1alpha1.Host) bool {
	f := c.Hosts[h.Name]
	k := f.Kubernetes
	return c.Restore == nil && k.Kubelet && !k.RuntimeDown && (k.API || !component.HasAPIServer(f)) &&
		k.Etcd.Unhealthy == "" && k.Events.Unhealthy == ""
}

// Drains reports whether a host's node is drained for a minor upgrade, a runtime change or stale kubelet checkpoints.
// The node is not drained if its Pods could not move to another node, or if its static Pods cannot be updated until the
// kubelet has restarted.
func Drains(c component.Context, h v1alpha1.Host) bool {
	hasStaticPods := len(c.Hosts[h.Name].Kubernetes.Manifests) > 0 || c.Cluster.RunsStaticPods(h)
	changesRuntime := ChangesRuntimeLast(c, h) && c.Hosts[h.Name].Kubernetes.Joined && c.Cluster.IsNode(h)
	return (Outdated(c, h) || changesRuntime || DropsCheckpointsLast(c, h)) && (!hasStaticPods || ManagesPods(c, h)) &&
		PodsCanMove(c.Cluster, h)
}

// PodsCanMove reports whether the cluster has another node whose taints the Pods on a node tolerate.
func PodsCanMove(c *cluster.Cluster, h v1alpha1.Host) bool {
	return slices.ContainsFunc(c.Hosts, func(other v1alpha1.Host) bool {
		return other.Name != h.Name && c.IsNode(other) &&
			!slices.ContainsFunc(cluster.TaintsOf(other), func(t v1alpha1.Taint) bool {
				return t.Effect != v1alpha1.PreferNoSchedule && !slices.Contains(cluster.TaintsOf(h), t)
			})
	})
}

// Settled returns the goals that a host waits for before it is drained or its static Pods restart. They ensure that no
// API server or etcd member in another disruption group is still to be restarted, because each group limits only the
// disruptions of its own hosts.
func Settled(c component.Context, h v1alpha1.Host) []plan.Goal {
	goals := []plan.Goal{component.Upgraded, component.RuntimesProven, component.Writable}
	staticPodHosts := c.Cluster.With(v1alpha1.ControlPlane)
	for _, etcd := range c.Cluster.EtcdClusters() {
		for _, member := range etcd.Hosts {
			goals = append(goals, component.Member(etcd, member.Name))
		}
		staticPodHosts = slices.Concat(staticPodHosts, etcd.Hosts)
	}

	// Also wait for the static Pods to restart in the groups that precede this host's group.
	order := []string{cluster.ControlPlanes, cluster.EtcdHosts, cluster.Balancers, cluster.Workers}
	earlierGroups := order[:slices.Index(order, cluster.RoleGroupOf(h))]
	for _, other := range staticPodHosts {
		goal := component.PodsRestarted(other.Name)
		if slices.Contains(earlierGroups, cluster.RoleGroupOf(other)) && !slices.Contains(goals, goal) {
			goals = append(goals, goal)
		}
	}
	return goals
}
