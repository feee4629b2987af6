// Package nodelocaldns plans a DNS cache on each node. The cache is the bundle's CoreDNS, run as a systemd service on
// an address that stays configured while the service is down. The package derives steps from the cluster model, the
// bundle and host facts, and performs no I/O.
package nodelocaldns

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Component returns the node-local DNS cache component.
func Component() component.Component {
	return component.Component{Name: "node-local DNS cache", Steps: Steps, Ports: ports, Probes: probes}
}

func wanted(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.Addons.NodeLocalDNS.Enabled && c.IsNode(h)
}

// ports returns the ports of the cache. They need no firewall rules, because firewalls already allow the Pod CIDR.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !wanted(in.Cluster, h) {
		return nil
	}
	return []component.Port{{Protocol: "udp", Number: v1alpha1.DNSCachePort, Process: "coredns"},
		{Protocol: "tcp", Number: v1alpha1.DNSCachePort, Last: v1alpha1.DNSCacheMetricsPort, Process: "coredns"}}
}

func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if !wanted(c, h) {
		return nil
	}
	a := onLoopback(c.DNSCacheAddress())
	return append([]resource.Probe{systemd.UnitActive{Name: a.Unit}, a, systemd.UnitActive{Name: rulesUnit},
		firewall.NftablesTables{Unit: rulesUnit, Tables: []string{table}}}, cacheProbes()...)
}
