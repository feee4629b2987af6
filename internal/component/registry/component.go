// Package registry has hosts with that role serve one image registry together: binaries, settings, a certificate and
// units. It decides by the model and the bundle; how they serve and replicate, it leaves to internal/registry.
package registry

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/registry"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Component is the cluster's own registry.
func Component() component.Component {
	return component.Component{Steps: Steps, Ports: ports, Probes: probes}
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	c := in.Cluster
	switch serves, balances := cluster.IsRegistry(h), c.HoldsVIP(h) && c.HasRegistry(); {
	case serves && balances: // each at its own address
		return []component.Port{component.TCP(c.Registry.Port, "")}
	case serves:
		return []component.Port{component.TCP(c.Registry.Port, "kubewright-regi")}
	case balances:
		return []component.Port{component.TCP(c.Registry.Port, "haproxy")}
	}
	return nil
}

// ensures has a host copy what it lacks before the next one is restarted.
func ensures(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	return []resource.Probe{systemd.UnitActive{Name: Unit}, answers(c, h, "registry", registry.ReadyPath),
		answers(c, h, "registry replication", registry.ReplicatedPath)}
}

// probes go beyond that: a step must not fail because another host is down.
func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !cluster.IsRegistry(h) {
		return nil
	}
	return append(ensures(c, h), answers(c, h, "registry peers", registry.PeersPath))
}

func answers(c *cluster.Cluster, h v1alpha1.Host, name, path string) resource.Probe {
	return systemd.HTTPAnswers{Name: name, URL: "https://" + c.RegistryAt(h) + path, CA: cluster.RegistryCA,
		ServerName: h.Name}
}
