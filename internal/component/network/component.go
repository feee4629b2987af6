package network

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Component returns the Pod network component, which uses the plugin selected in the cluster file.
func Component() component.Component {
	return component.Component{
		Name:     "Pod network",
		Steps:    Steps,
		Ports:    ports,
		Images:   images,
		Probes:   Probes,
		Reports:  reports,
		Rollouts: rollouts,
		// Created by flannel and by the bridge and portmap CNI plugins.
		Links:  []string{bridge, facts.VXLANLink, facts.VXLANLinkV6, facts.WireGuardLink, facts.WireGuardLinkV6},
		Tables: []string{"ip flannel-ipv4", "ip6 flannel-ipv6", "inet cni_plugins_masquerade", "inet cni_hostport"},
		Chains: []string{"FLANNEL-", "CNI-"},
	}
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !in.Cluster.IsNode(h) {
		return nil
	}
	f := in.Hosts[h.Name]
	return slices.Concat(pluginOf(in.Cluster).ports, previousBackendPorts(in.Cluster, f), calicoPorts(in.Cluster, f))
}

// TunnelPort returns the UDP port of the built-in Pod network, or 0 if it has none. The result always is true if nodes
// use the port even within a subnet.
func TunnelPort(c *cluster.Cluster) (port int, always bool) {
	for _, p := range pluginOf(c).ports {
		if p.Protocol == "udp" {
			return p.Number, c.TunnelsAllPodTraffic()
		}
	}
	return 0, false
}

// images returns the short names of the bundle images that the Pod network needs on a host.
func images(in component.Context, h v1alpha1.Host) (names []string) {
	n := in.Cluster.Network
	if !in.Cluster.IsNode(h) {
		return nil
	}
	if n.Plugin != v1alpha1.Calico {
		names = append(names, "flannel")
	}
	if in.Cluster.UsesCalico() && n.Calico.Manifest == "" {
		names = append(names, slices.Sorted(maps.Values(calicoImages()))...)
	}
	return names
}

func reports(c *cluster.Cluster, h v1alpha1.Host) []resource.Report {
	if !c.IsNode(h) || c.Network.Plugin == v1alpha1.NoPlugin || pluginOf(c).ownAddresses {
		return nil
	}
	api := kubeapi.API{Servers: c.APIServers(h.Name)}
	list := []resource.Report{podnetwork.AddressLeasesReport{Leases: leases(c, h, api)}}
	if routesDirectly(c) {
		list = append(list, podnetwork.FlannelRoutesReport{Ranges: cluster.Prefixes(c.Network.PodRanges)})
	}
	return list
}

func rollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	nodes, others := calicoRollouts(c, api)
	return slices.Concat(pluginOf(c).workloads(c, api), nodes, others)
}

func (p plugin) workloads(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	if p.rollouts == nil {
		return nil
	}
	return p.rollouts(c, api)
}
