// Package nodelocaldns is a DNS cache on each node: the bundle's CoreDNS as a service of systemd, at an address that
// outlives it. It decides by the model, the bundle and what machines are, and does nothing itself.
package nodelocaldns

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Component is the DNS cache.
func Component() component.Component {
	return component.Component{Steps: Steps, Ports: ports, Probes: probes}
}

func wanted(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.Addons.NodeLocalDNS.Enabled && c.IsNode(h)
}

// ports need not be opened: firewalls let the Pod CIDR in.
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
		kernel.NftablesTables{Unit: rulesUnit, Tables: []string{table}}}, cacheProbes()...)
}
