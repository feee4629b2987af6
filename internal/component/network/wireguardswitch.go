package network

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const backendField = "network.flannel.backend"

func isFlannelWireGuard(link string) bool {
	return link == facts.WireGuardLink || link == facts.WireGuardLinkV6
}

// hasWireGuard reports whether a node runs the WireGuard backend under Kubewright's guard.
func hasWireGuard(n facts.PodNetwork) bool {
	return n.Guarded() && slices.ContainsFunc(slices.Collect(maps.Keys(n.WireGuardPorts)), isFlannelWireGuard)
}

// nodesWithWireGuard returns the reachable nodes that run the WireGuard backend.
func nodesWithWireGuard(c *cluster.Cluster, hosts map[string]facts.Host) []v1alpha1.Host {
	return lists.Filter(c.Nodes(), func(h v1alpha1.Host) bool { return hasWireGuard(hosts[h.Name].PodNetwork) })
}

// AwaitsWireGuard reports whether a node of the cluster has yet to switch to WireGuard, so that the port is still free.
func AwaitsWireGuard(c *cluster.Cluster, f facts.Host) bool {
	return c.EncryptsPodTraffic() && f.Kubernetes.Joined && !f.PodNetwork.Guarded() &&
		!slices.ContainsFunc(slices.Collect(maps.Keys(f.PodNetwork.WireGuardPorts)), isFlannelWireGuard)
}

// previousBackendPorts returns the ports that a node's firewall must keep open until a switch to or from WireGuard, or
// to another port of it, has ended.
func previousBackendPorts(c *cluster.Cluster, f facts.Host) (list []component.Port) {
	if c.EncryptsPodTraffic() {
		list = lists.Map(f.PodNetwork.Tunnels, func(t facts.Tunnel) component.Port { return tunnelPort(t.Port) })
	}
	for _, link := range slices.Sorted(maps.Keys(f.PodNetwork.WireGuardPorts)) {
		if isFlannelWireGuard(link) && f.PodNetwork.Guarded() {
			list = append(list, tunnelPort(f.PodNetwork.WireGuardPorts[link]))
		}
	}
	return list
}

// switchWarnings announces the interruption of a switch to or from WireGuard, and names the nodes that it leaves out.
func switchWarnings(in component.Context) []plan.Finding {
	c := in.Cluster
	switches := slices.ContainsFunc(c.Nodes(),
		func(h v1alpha1.Host) bool { return in.Hosts[h.Name].PodNetwork.Guarded() })
	if c.EncryptsPodTraffic() {
		switches = slices.ContainsFunc(c.Nodes(), func(h v1alpha1.Host) bool {
			f := in.Hosts[h.Name]
			return AwaitsWireGuard(c, f) || len(f.PodNetwork.Tunnels) > 0
		})
	}
	if !switches {
		return nil
	}

	warning := plan.Finding{Severity: plan.Risky, Subject: backendField,
		Message: backendField + " changes: Pod traffic between nodes may pause for some seconds"}
	if c.EncryptsPodTraffic() {
		warning.Message += ", and is encrypted only once this apply has succeeded"
	} else {
		warning.Message += ", and is not encrypted afterwards"
	}

	var absent []string
	for _, h := range c.Nodes() {
		if _, reachable := in.Hosts[h.Name]; !reachable {
			absent = append(absent, h.Name)
		}
	}
	if len(absent) > 0 {
		warning.Message += ". The Pods on " + words.Join(absent, maxNamedNodes) +
			" may be cut off until a later apply includes them"
	}
	return []plan.Finding{warning}
}

// tunnelPortConflicts refuses a switch in which another interface of a node holds the new backend's port. The check of
// ports in use cannot tell one socket of the kernel from another, and both backends run together for a while.
func tunnelPortConflicts(in component.Context) (list []plan.Finding) {
	c := in.Cluster
	for _, h := range in.Reachable(c.Nodes()) {
		state := in.Hosts[h.Name].PodNetwork
		holders := map[int]string{}
		for link, port := range state.WireGuardPorts {
			if isFlannelWireGuard(link) != c.EncryptsPodTraffic() {
				holders[port] = link
			}
		}
		for _, t := range state.Tunnels {
			if c.EncryptsPodTraffic() {
				holders[t.Port] = t.Name
			}
		}

		port, _ := TunnelPort(c)
		if link, taken := holders[port]; taken && port != 0 {
			list = append(list, plan.Finding{Severity: plan.Error, Reason: condition.PortInUse,
				Message: fmt.Sprintf("flannel's %s backend needs UDP port %d, which the interface %s uses on %s",
					c.Network.Flannel.Backend, port, link, h.Name),
				Remedy: "Set network.flannel.port to another port"})
			break
		}
	}
	return list
}

// EndsEncryption refuses a cluster file that turns the encryption of Pod traffic off, because the file may only be
// outdated. A switch to WireGuard can be undone freely while all nodes still have VXLAN.
func EndsEncryption(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	encrypts := func(h v1alpha1.Host) bool {
		state := hosts[h.Name].PodNetwork
		return state.Guarded() && len(state.Tunnels) == 0
	}
	if c.EncryptsPodTraffic() || !slices.ContainsFunc(c.Nodes(), encrypts) {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error, Reason: condition.Unencrypted, Subject: backendField,
		Message: "the cluster encrypts Pod traffic, but the cluster file does not",
		Remedy:  "Set " + backendField + ": " + v1alpha1.WireGuard,
		Loss:    "anyone on the network between the nodes can read Pod traffic"}}
}
