package network

import (
	"fmt"
	"net/netip"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
)

// Names of the steps that set flannel's second address on a dual-stack node, and that restore its direct routes.
const (
	flannelAddressStep = "flannel address"
	flannelRoutesStep  = "flannel routes"
)

// maxNamedNodes limits the node names in a finding.
const maxNamedNodes = 8

// flannelNodeSteps returns the steps that flannel needs on nodes with dual stack or direct routing.
func flannelNodeSteps(in component.Context) (steps []plan.Step) {
	c := in.Cluster
	peers := FlannelPeers(c, in.Hosts)
	for _, h := range in.Reachable(c.Nodes()) {
		f := in.Hosts[h.Name]
		step := func(name string, r resource.Resource) plan.Step {
			// Both steps need the kubelet and the API, without which flanneld cannot start.
			return plan.Step{StepID: plan.StepID{Host: h.Name, Name: name}, Resources: []resource.Resource{r},
				Order: plan.Order{Needs: []plan.Goal{component.Kubelet(h.Name), component.Access}}}
		}
		// A dual-stack node must tell flannel its second address. flannelFindings reports addresses on different
		// interfaces.
		nodeAddresses := c.PodFamilyAddresses(h)
		dualStackOnOneInterface := len(nodeAddresses) == 2 && splitInterfaces(f, nodeAddresses) == ""
		if dualStackOnOneInterface {
			s := step(flannelAddressStep, podnetwork.FlannelAddress{Node: h.Name, API: asKubelet(in, h),
				Address: nodeAddresses[1],
				Joining: !f.Kubernetes.Joined})
			if f.Kubernetes.Joined {
				s.Group = cluster.GroupOf(h)
			}
			steps = append(steps, s)
		}

		// This step restores lost routes to other nodes. It has no disruption group: without the routes, the node's
		// Pods are cut off already, so no node should wait for another.
		if routesDirectly(c) && f.Kubernetes.Flannel {
			steps = append(steps,
				step(flannelRoutesStep,
					podnetwork.FlannelRoutes{Ranges: cluster.Prefixes(c.Network.PodRanges), Peers: peers}))
		}
	}
	return steps
}

// routesDirectly reports whether flannel's VXLAN backend bypasses its tunnel within a subnet.
func routesDirectly(c *cluster.Cluster) bool {
	return c.Network.Plugin == v1alpha1.Flannel && c.Network.Flannel.DirectRouting
}

// FlannelPeers returns the least number of other nodes to which a running flannel has routes. Unreachable nodes are not
// counted.
func FlannelPeers(c *cluster.Cluster, hosts map[string]facts.Host) int {
	started := lists.Count(c.Nodes(), func(h v1alpha1.Host) bool { return hosts[h.Name].Kubernetes.Flannel })
	return max(0, started-1)
}

// splitInterfaces describes the interfaces of a node's two addresses if they differ. It returns "" otherwise.
func splitInterfaces(f facts.Host, addresses []netip.Addr) string {
	if len(addresses) != 2 {
		return ""
	}
	first, _, _ := f.InterfaceOf(addresses[0])
	second, _, _ := f.InterfaceOf(addresses[1])
	if first == "" || second == "" || first == second {
		return ""
	}
	return fmt.Sprintf("%s is on %s and %s is on %s", addresses[0], first, addresses[1], second)
}

// flannelFindings returns the findings about hosts on which flannel cannot use the node's addresses, or loses its
// routes.
func flannelFindings(in component.Context) (list []plan.Finding) {
	var networkdHosts []string
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		f := in.Hosts[h.Name]
		if split := splitInterfaces(f, in.Cluster.PodFamilyAddresses(h)); split != "" {
			// Never block other repairs on a node that has joined.
			list = append(list, plan.Finding{Host: h.Name, Severity: plan.ErrorIf(!f.Kubernetes.Joined),
				Message: "flannel needs both node addresses on one interface, but " + split,
				Remedy:  "Set the host's internalAddresses to an IPv4 and an IPv6 address of the same interface"})
		}
		if f.Networkd {
			networkdHosts = append(networkdHosts, h.Name)
		}
	}

	if !routesDirectly(in.Cluster) || len(networkdHosts) == 0 {
		return list
	}
	return append(list, plan.Finding{Standing: plan.StandingNew,
		Message: "network.flannel.directRouting is unsafe with systemd-networkd, which runs on " +
			words.Join(networkdHosts,
				maxNamedNodes) + `: a restart of systemd-networkd or "netplan apply" removes the ` +
			"routes to the Pods on other nodes",
		Remedy: `Turn directRouting off, or run "kubewright apply" after each such restart. If all nodes share a ` +
			"subnet, you can use network.flannel.backend: host-gw, which restores its routes"})
}
