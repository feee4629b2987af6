package addons

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
)

// RunsOn reports whether the ordinary Pods of add-ons run on a host. They run on the nodes without taints. If all nodes
// have taints, they run on the workers, or on all nodes of a cluster without workers.
func RunsOn(c *cluster.Cluster, h v1alpha1.Host) bool { return c.IsNode(h) && nodeFilter(c)(h) }

// Nodes returns the hosts for which RunsOn is true.
func Nodes(c *cluster.Cluster) []v1alpha1.Host {
	runs := nodeFilter(c)
	return slices.DeleteFunc(c.Nodes(), func(h v1alpha1.Host) bool { return !runs(h) })
}

func nodeFilter(c *cluster.Cluster) func(v1alpha1.Host) bool {
	untainted := func(h v1alpha1.Host) bool { return c.IsNode(h) && len(blockingTaints(h)) == 0 }
	worker := func(h v1alpha1.Host) bool { return slices.Contains(h.Roles, v1alpha1.Worker) }
	switch {
	case slices.ContainsFunc(c.Hosts, untainted):
		return untainted
	case slices.ContainsFunc(c.Hosts, worker):
		return worker
	}
	return c.IsNode
}

func blockingTaints(h v1alpha1.Host) []v1alpha1.Taint {
	return slices.DeleteFunc(cluster.TaintsOf(h),
		func(t v1alpha1.Taint) bool { return t.Effect == v1alpha1.PreferNoSchedule })
}

// Tolerations returns the tolerations that a Pod needs on Nodes, or nil if it needs none.
func Tolerations(c *cluster.Cluster) []corev1.Toleration { return tolerationsFor(Nodes(c)) }

func tolerationsFor(nodes []v1alpha1.Host) []corev1.Toleration {
	var list []corev1.Toleration
	for _, h := range nodes {
		for _, t := range blockingTaints(h) {
			toleration := corev1.Toleration{Key: t.Key, Operator: corev1.TolerationOpExists,
				Effect: corev1.TaintEffect(t.Effect)}
			list = lists.AppendNew(list, toleration)
		}
	}
	return list
}

// ControllerTolerations returns the tolerations of a controller with a single Pod on one of the nodes. That Pod is
// replaced 20 seconds after its node is marked unreachable, instead of after 5 minutes.
func ControllerTolerations(nodes []v1alpha1.Host) []corev1.Toleration {
	return append(tolerationsFor(nodes), corev1.Toleration{Key: corev1.TaintNodeUnreachable,
		Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: new(int64(20))})
}
