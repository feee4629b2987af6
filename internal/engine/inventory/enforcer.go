package inventory

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Resolve returns a copy of the cluster with the internal addresses of its hosts, and with their recorded enforcer.
func Resolve(c *cluster.Cluster, hosts map[string]facts.Host) *cluster.Cluster {
	return WithInternalAddresses(c, hosts).WithEnforcer(RecordedEnforcer(c, hosts))
}

// RecordedEnforcer returns the enforcer of NetworkPolicies that the cluster file selects, or else the one that the
// hosts have on record. Without a record, it returns NoEnforcer.
func RecordedEnforcer(c *cluster.Cluster, hosts map[string]facts.Host) cluster.Enforcer {
	if !c.StateSelectsEnforcer() {
		return c.Enforcer()
	}
	anyOf := func(list []v1alpha1.Host, has func(facts.Kubernetes) bool) bool {
		return slices.ContainsFunc(list, func(h v1alpha1.Host) bool { return has(hosts[h.Name].Kubernetes) })
	}

	// The built-in enforcer comes first, because a node that was unreachable when Calico was removed keeps its record.
	if anyOf(c.CoreHosts(), func(k facts.Kubernetes) bool { return k.EnforcesPolicies }) {
		return cluster.BuiltInEnforcer
	}
	if anyOf(c.Nodes(), func(k facts.Kubernetes) bool { return k.Calico != nil && len(k.Calico.BlockSizes) == 0 }) {
		return cluster.CalicoEnforcer
	}

	// A worker's rules may be left over too. They count only if no other host knows of the cluster, as in a restore
	// onto new control plane nodes.
	coreKnowsCluster := anyOf(c.CoreHosts(), func(k facts.Kubernetes) bool { return k.Formed })
	if !coreKnowsCluster && anyOf(c.Nodes(), func(k facts.Kubernetes) bool { return k.PolicyRules }) {
		return cluster.BuiltInEnforcer
	}
	return cluster.NoEnforcer
}
