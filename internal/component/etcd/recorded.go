package etcd

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
)

// RecordedExternal returns what the hosts have recorded about the external etcd, and which control plane nodes are
// unreachable. It includes the hosts that are being removed, and does not query etcd.
func RecordedExternal(c *cluster.Cluster, hosts map[string]facts.Host, leaving []facts.Leaver) External {
	x := External{Cluster: c, Hosts: component.Context{Hosts: hosts,
		Leaving: leaving}.AllFacts()}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if _, answered := hosts[h.Name]; !answered {
			x.Unreachable = append(x.Unreachable, h.Name)
		}
	}

	for _, l := range leaving {
		if l.Host == nil && slices.Contains(l.Roles, string(v1alpha1.ControlPlane)) { // Host is nil if unreachable
			x.Unreachable = append(x.Unreachable, l.Name)
		}
	}
	return x
}
