package cluster

import "github.com/kubewright/kubewright/api/v1alpha1"

// Enforcer identifies what enforces a cluster's NetworkPolicies.
type Enforcer string

const (
	// NoEnforcer means that NetworkPolicies have no effect: the cluster file opts out, or enforcement is held back.
	NoEnforcer Enforcer = "none"
	// BuiltInEnforcer is the DaemonSet kubewright-policy, which runs beside flannel or the routed plugin.
	BuiltInEnforcer Enforcer = "built-in"
	// CalicoEnforcer is Calico, either as the network plugin or beside flannel or the routed plugin.
	CalicoEnforcer Enforcer = "calico"
	// OwnPluginEnforcer stands for the user's network plugin, which may or may not enforce NetworkPolicies.
	OwnPluginEnforcer Enforcer = "own plugin"
)

// Enforcer returns what enforces the cluster's NetworkPolicies. With flannel and the routed plugin that depends on the
// cluster's state; see WithEnforcer. Until it is set, the result is what a new cluster would get.
func (c *Cluster) Enforcer() Enforcer {
	switch {
	case c.enforcer != "":
		return c.enforcer
	case c.Network.Plugin == v1alpha1.NoPlugin:
		return OwnPluginEnforcer
	case c.Network.UsesCalico():
		return CalicoEnforcer
	}
	return NoEnforcer
}

// WithEnforcer returns a copy of the cluster whose NetworkPolicies are enforced by e.
func (c *Cluster) WithEnforcer(e Enforcer) *Cluster {
	with := *c
	with.enforcer = e
	return &with
}
