// Package registry plans the cluster's replicated image registry on hosts with the registry role: binaries, settings, a
// certificate and units. It derives steps from the cluster model and the bundle. Package internal/host/registry
// implements serving and replication.
package registry

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Component returns the component for the cluster's own registry.
func Component() component.Component {
	return component.Component{Name: "image registry", Steps: Steps, Ports: ports, Probes: probes, Outages: outages}
}

func outages(in component.Context, h v1alpha1.Host) []plan.Outage {
	if !cluster.IsRegistry(h) {
		return nil
	}
	c := in.Cluster
	return []plan.Outage{component.ReplicaOutage("the registry", c.With(v1alpha1.RegistryRole), h.Name,
		func(h v1alpha1.Host) resource.Probe { return httpsProbe(c, h, "registry", registry.ReadyPath) })}
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	c := in.Cluster
	switch serves, balances := cluster.IsRegistry(h), c.HoldsVIP(h) && c.HasRegistry(); {
	case serves && balances: // the registry and HAProxy share the port on different addresses
		return []component.Port{component.TCP(c.Registry.Port, "")}
	case serves:
		return []component.Port{component.TCP(c.Registry.Port, "kubewright-regi")}
	case balances:
		return []component.Port{component.TCP(c.Registry.Port, "haproxy")}
	}
	return nil
}

// ensures returns the probes that the step waits for. They make a host finish replication before the next one is
// restarted.
func ensures(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	return []resource.Probe{systemd.UnitActive{Name: Unit}, httpsProbe(c, h, "registry", registry.ReadyPath),
		httpsProbe(c, h, "registry replication", registry.ReplicatedPath)}
}

// probes adds a check of the peers to ensures. The step omits that check, because it must not fail when another host is
// down.
func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !cluster.IsRegistry(h) {
		return nil
	}
	return append(ensures(c, h), httpsProbe(c, h, "registry peers", registry.PeersPath))
}

func httpsProbe(c *cluster.Cluster, h v1alpha1.Host, name, path string) resource.Probe {
	recovery := systemd.Recovery{Advice: "Check the free disk space, and that the registry hosts can reach each " +
		`other; "journalctl -u ` + Unit + `" on the host shows the log`}
	if path == registry.ReadyPath { // the other checks depend on other hosts
		recovery.Restart = systemd.Restart(Unit)
	}
	return systemd.HTTPAnswers{Name: name, URL: "https://" + c.RegistryAt(h) + path, CA: cluster.RegistryCA,
		ServerName: h.Name, Recovery: recovery}
}
