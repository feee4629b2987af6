package cluster

import (
	"cmp"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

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
	case c.Network.SelectsCalico():
		return CalicoEnforcer
	case c.Network.DeclinesPolicies():
		return NoEnforcer
	}
	return BuiltInEnforcer
}

// StateSelectsEnforcer reports whether the enforcer depends on the cluster's state, because the cluster file neither
// opts out nor selects one.
func (c *Cluster) StateSelectsEnforcer() bool {
	return c.WithEnforcer("").Enforcer() == BuiltInEnforcer
}

// UsesCalico reports whether Calico runs, either as the network plugin or only to enforce NetworkPolicies.
func (c *Cluster) UsesCalico() bool { return c.Enforcer() == CalicoEnforcer }

// TyphaReplicas returns the number of Typha replicas, which is 0 without Calico.
func (c *Cluster) TyphaReplicas() int {
	if !c.UsesCalico() {
		return 0
	}
	return cmp.Or(c.Network.Calico.Typha, c.DefaultTypha())
}

// WithEnforcer returns a copy of the cluster whose NetworkPolicies are enforced by e.
func (c *Cluster) WithEnforcer(e Enforcer) *Cluster {
	with := *c
	with.enforcer = e
	return &with
}
