package network

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Pending returns the network settings that an apply alone does not put into effect on a host. It reads only the
// Cluster and Hosts of the context.
func Pending(in component.Context, h v1alpha1.Host) []component.Pending {
	state := in.Hosts[h.Name].PodNetwork
	return slices.Concat(leftovers(in.Cluster, state), outdatedPods(in, h), outdatedPodCIDRs(in.Cluster, state))
}

// outdatedPods returns the settings that a host's Pods get only when they are re-created: the MTU and the name server.
func outdatedPods(in component.Context, h v1alpha1.Host) (list []component.Pending) {
	c := in.Cluster
	wantedMTU := newPodMTU(in, h)
	dnsField := "kubelet.clusterDNS"
	wantedServers := c.ClusterDNS()
	if cache := c.DNSCacheAddress(); cache.IsValid() {
		wantedServers = []string{cache.String()}
	}
	// Attribute a new name server to the node-local cache if that is enabled, or is still on the host.
	if c.DNSCacheAddress().IsValid() || len(in.Hosts[h.Name].DNSCache) > 0 {
		dnsField = "addons.nodeLocalDNS"
	}

	for _, pods := range in.Hosts[h.Name].PodNetwork.Pods {
		otherMTU := wantedMTU > 0 && pods.MTU > 0 && pods.MTU != wantedMTU
		getsRaised := pods.MTU < wantedMTU && raisesPodMTU(in, h)
		if otherMTU && !getsRaised {
			list = append(list, component.Pending{Field: "network.mtu", Needs: condition.NeedsNewPods, Pods: pods,
				State: fmt.Sprintf("Pods keep the MTU %d instead of %d", pods.MTU, wantedMTU)})
		}
		if pods.NameServer != "" && !slices.Contains(wantedServers, pods.NameServer) {
			list = append(list, component.Pending{Field: dnsField, Needs: condition.NeedsNewPods, Pods: pods,
				State: "Pods keep the name server " + pods.NameServer})
		}
	}
	return list
}

// outdatedPodCIDRs returns the node masks that differ from a node's Pod CIDRs, which only a new node can change.
func outdatedPodCIDRs(c *cluster.Cluster, state facts.PodNetwork) (list []component.Pending) {
	if c.Network.Plugin != v1alpha1.Flannel && c.Network.Plugin != v1alpha1.Routed {
		return nil
	}

	for _, podCIDR := range state.Ranges {
		field := "network.nodeMask"
		wantedMask := c.Network.NodeMask
		if podCIDR.Addr().Is6() {
			field = "network.nodeMaskIPv6"
			wantedMask = c.Network.NodeMaskIPv6
		}

		if podCIDR.Bits() != wantedMask {
			text := fmt.Sprintf("existing nodes keep their /%d instead of a /%d", podCIDR.Bits(), wantedMask)
			// With larger CIDRs, several existing nodes fall into one slot of the controller manager's CIDR allocator.
			// Deleting any of these nodes frees the whole slot.
			if wantedMask < podCIDR.Bits() {
				text += "; once one is removed, a new node can get an overlapping Pod CIDR until the controller " +
					"managers restart"
			}
			list = append(list, component.Pending{Field: field, Needs: condition.NeedsNewNode, State: text})
		}
	}
	return list
}

// leftovers returns the settings whose previous values have left interfaces, routes or rules on a node. Each condition
// must be false after a reboot, or "node reboot --needed" would select the node forever.
func leftovers(c *cluster.Cluster, state facts.PodNetwork) (list []component.Pending) {
	hostHasAny := func(parts ...facts.NetworkPart) bool {
		return slices.ContainsFunc(parts, func(p facts.NetworkPart) bool { return slices.Contains(state.Parts, p) })
	}
	network := c.Network
	proxyMode := c.KubeProxy.Mode
	if proxyMode == "" && hostHasAny(facts.ProxyNFTables) { // the default mode differs between clusters
		proxyMode = v1alpha1.NFTables
	}
	isFlannel := network.Plugin == v1alpha1.Flannel && !patchesFlannel(c)
	isCalico := network.Plugin == v1alpha1.Calico

	// With network.plugin: none, flannel's state is a leftover unless the user runs flannel. Before the apply, the node
	// still has Kubewright's CNI configuration. The apply removes flannel's subnet file, from which state.Ranges is
	// read, and only a flannel of the user would write that file again.
	dropsFlannel := network.Plugin == v1alpha1.NoPlugin && (hostHasAny(facts.OwnFlannel) || len(state.Ranges) == 0)
	replacesFlannel := isCalico || dropsFlannel || network.Plugin == v1alpha1.Routed
	hasFlannelState := len(state.Tunnels) > 0 || hostHasAny(facts.FlannelNFTables, facts.FlannelIPTables)

	// kube-proxy cleans up only in a change to or from nftables (platformCleanup in cmd/kube-proxy).
	hasRulesOfPreviousMode := false
	switch proxyMode {
	case v1alpha1.NFTables: // flannel follows kube-proxy to nftables, but leaves its own iptables rules behind
		hasRulesOfPreviousMode = isFlannel && !c.KubeProxy.Disabled && hostHasAny(facts.FlannelIPTables)
	case v1alpha1.IPVS:
		hasRulesOfPreviousMode = hostHasAny(facts.ProxyIPTables)
	case v1alpha1.IPTables:
		hasRulesOfPreviousMode = hostHasAny(facts.ProxyIPVS)
	}

	for _, rule := range []struct {
		field, state string
		applies      bool
	}{
		{"network.plugin", "flannel's routes and rules remain", replacesFlannel && hasFlannelState},
		{"network.flannel.backend", "flannel's tunnel remains",
			isFlannel && network.Flannel.Backend == v1alpha1.HostGW && len(state.Tunnels) > 0},
		{"network.masquerade", "flannel's masquerading rules remain",
			isFlannel && !*network.Masquerade && hostHasAny(facts.FlannelMasquerades)},
		{"network.policy", "the bridge " + bridge + " remains", calicoOnlyEnforces(c) && hostHasAny(facts.PodBridge)},
		// Newer releases of Felix also create routes without VXLAN.
		{"network.calico.encapsulation", "the routes for VXLAN remain",
			speaksBGP(network) && network.Calico.Manifest == "" && hostHasAny(facts.CalicoVXLANRoutes)},
		{"network.calico.encapsulation", "the routes from BGP remain",
			isCalico && !speaksBGP(network) && hostHasAny(facts.CalicoBGPRoutes)},
		{"kubeProxy.mode", "rules of the previous mode remain", hasRulesOfPreviousMode},
		{"kubeProxy.disabled", "kube-proxy's rules remain", c.KubeProxy.Disabled && !hostHasAny(facts.ProxyPod) &&
			hostHasAny(facts.ProxyNFTables, facts.ProxyIPTables, facts.ProxyIPVS)},
	} {
		if rule.applies {
			list = append(list, component.Pending{Field: rule.field, Needs: condition.NeedsReboot, State: rule.state})
		}
	}
	return list
}

// interruptions warns about changes of flannel and kube-proxy that interrupt traffic while their Pods are replaced.
func interruptions(in component.Context) (list []plan.Finding) {
	c := in.Cluster
	warn := func(field, effect string) {
		f := plan.Finding{Severity: plan.Risky, Subject: field, Message: field + " changes: " + effect}
		if !slices.Contains(list, f) {
			list = append(list, f)
		}
	}

	for _, h := range c.Nodes() {
		state := in.Hosts[h.Name].PodNetwork
		if usesVXLAN(c) && !patchesFlannel(c) &&
			slices.ContainsFunc(state.Tunnels, func(t facts.Tunnel) bool { return t.Port != c.Network.Flannel.Port }) {
			warn("network.flannel.port", "Pods cannot reach other nodes until flannel has restarted on all nodes")
		}
		hasNFTablesRules := slices.Contains(state.Parts, facts.ProxyNFTables)
		hasOtherRules := slices.Contains(state.Parts, facts.ProxyIPTables) ||
			slices.Contains(state.Parts, facts.ProxyIPVS)
		currentModeKnown := hasNFTablesRules != hasOtherRules // the node has rules of exactly one kind
		if !c.KubeProxy.Disabled && currentModeKnown && hasNFTablesRules != (c.ProxyMode() == v1alpha1.NFTables) {
			warn("kubeProxy.mode", "new connections to Services fail on each node while kube-proxy replaces its rules")
		}
	}
	return list
}
