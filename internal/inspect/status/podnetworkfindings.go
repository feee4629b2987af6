package status

import (
	"cmp"
	"fmt"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// addPodNetworkFindings reports the targets that Pods and hosts cannot reach.
func (c *checker) addPodNetworkFindings(s PodNetworkStatus) {
	for _, n := range s.From {
		missedKinds := kindsOf(n.Missed)
		for _, m := range n.Missed {
			cause, remedy := c.podNetworkCause(n.Node, m, missedKinds)
			if cause == condition.ClusterDNSDown && c.otherFamilyResolves(n) {
				remedy = fmt.Sprintf("DNS works in the other IP family, so check this family's firewall rules, and "+
					"kube-proxy's log (\"kubewright logs %s kube-proxy\")", n.Node)
			}
			finding := m.finding(n.Node, "Pods on this node", cause, remedy)
			if cause == condition.ClusterDNSDown {
				finding = c.withDNSPolicies(finding)
			}
			if c.policyMayBlock(n) && !m.isDiverted() {
				finding.Severity = plan.Warning
				finding.Message += "; a policy of the network plugin may block this traffic from " + n.Pod
			}
			c.list = append(c.list, finding)
		}
	}

	c.addHostReachFindings(s)
}

// addUnprobedFindings reports the nodes on which the Pod network could not be tested. It omits those that are
// unreachable or have not joined, and all nodes while the API is down, because other findings report that.
func (c *checker) addUnprobedFindings() {
	if why := c.probes.why; why != "" && c.apiHost != "" {
		c.warn(condition.NotChecked, "", "the Pod network could not be tested: "+why, retryRemedy)
	}
	for _, n := range c.parts.PodNetwork.From {
		if n.State == Unknown {
			c.warn(condition.NotChecked, n.Node, "the Pod network could not be tested on this node: "+n.Why,
				retryRemedy)
		}
	}
}

// policyMayBlock reports whether a policy may block the probes from a node's Pod on purpose. Calico and other plugins
// have their own policy types, which do not appear as NetworkPolicies.
func (v *statusData) policyMayBlock(n NodeReachStatus) bool {
	e := v.cluster.Enforcer()
	return (e == cluster.CalicoEnforcer || e == cluster.OwnPluginEnforcer) && !n.podInKubeSystem
}

// otherFamilyResolves reports whether the Pods of a node missed the cluster DNS in only one of two IP families.
func (v *statusData) otherFamilyResolves(n NodeReachStatus) bool {
	return lists.Count(n.Missed, func(m MissedTarget) bool { return m.Kind == DNSTarget }) < len(v.probedNameServers())
}

// hint returns the network plugin's advice for a Pod that a node cannot reach.
func (v *statusData) hint(node string, m MissedTarget) string {
	hint := network.Hint(v.cluster, node, m.Node)
	offload := network.OffloadHint(v.cluster, m.Address.Addr(), v.hosts[node], v.hosts[m.Node])
	if m.Obstacle != measure.NoAnswer || offload == "" {
		return hint
	}
	return hint + ". " + offload
}

// mayLackEndpoints reports whether kube-proxy may know no endpoint of the API's Service. The last API server removes
// its endpoint when it stops, and kube-proxy rejects connections until it has seen a new one.
func (m MissedTarget) mayLackEndpoints() bool {
	return m.Kind == APITarget && m.Obstacle == measure.Rejected
}

// isDiverted reports whether a routing rule takes the traffic to a Pod away from the main routing table. The route to a
// Service shows nothing, because kube-proxy's rules change the address.
func (m MissedTarget) isDiverted() bool { return m.Kind == PodTarget && m.Route.FromRule() }

// finding returns the error for a node that misses the target. Its subject is the target's IP address. The message
// starts with source, which names what tried to connect.
func (m MissedTarget) finding(node, source string, cause condition.Reason, remedy string) plan.Finding {
	reasons := map[TargetKind]condition.Reason{PodTarget: condition.PodsUnreachable,
		DNSCacheTarget: condition.DNSCacheDown}
	return plan.Finding{Severity: plan.Error, Kind: condition.KindOf(cause), Host: node,
		Reason: cmp.Or(reasons[m.Kind], condition.ClusterIPUnreachable), Cause: cause,
		Subject: m.Address.Addr().String(), Peer: m.Node, Message: source + m.text(), Remedy: remedy}
}

// text completes a sentence that starts with the source of the probe.
func (m MissedTarget) text() string {
	switch m.Kind {
	case PodTarget:
		return fmt.Sprintf(" cannot reach Pods on %s (%s, %s): %s", m.Node, m.Name, m.Address, m.Why+m.Route.Suffix())
	case DNSCacheTarget:
		return fmt.Sprintf(" get no response from the DNS cache (%s): %s", m.Address, m.Why)
	case APITarget:
		return fmt.Sprintf(" cannot reach the API (Service %s, %s): %s", m.Name, m.Address, m.Why)
	}
	return fmt.Sprintf(" cannot resolve %s (DNS Service, %s): %s", m.Name, m.Address, m.Why)
}

// podNetworkCause returns the likely reason why the Pods of a node cannot reach the target m, and its remedy. It judges
// by missedKinds, the kinds of targets that the node cannot reach. The reason is empty if only the remedy describes the
// cause.
func (v *statusData) podNetworkCause(node string, m MissedTarget, missedKinds map[TargetKind]bool,
) (condition.Reason, string) {
	if notForwarding := v.withoutForwarding(node, m); notForwarding != "" {
		return "", "IP forwarding is off on " + notForwarding + "; \"kubewright apply\" turns it on"
	}
	if lackingRoutes := v.withoutRoutes(node, m); lackingRoutes != "" {
		return "", "flannel's direct routes are missing on " + lackingRoutes + ". " + restoreRoutes
	}

	ip := "ip"
	if m.Address.Addr().Is6() {
		ip = "ip -6"
	}

	switch {
	case m.Kind == DNSCacheTarget && !missedKinds[DNSTarget]:
		return "", dnsCacheRemedy
	case m.isDiverted():
		return condition.RouteDiverted,
			fmt.Sprintf(`"%s rule" on the host shows the rule that selects table %d. If it `+
				"belongs to a VPN client or another program, exclude the Pod CIDR there", ip, m.Route.Table)
	case m.Kind == PodTarget && m.Obstacle == measure.NoRoute:
		return condition.NoPodRoute,
			fmt.Sprintf(`Check that "%s route" on the host lists the Pod CIDR of each node; %s`,
				ip, v.hint(node, m))
	case m.Kind == PodTarget && m.Obstacle == measure.Rejected:
		return condition.PacketsRejected,
			"Find the firewall rule that rejects Pod traffic, on either host (\"nft list " +
				"ruleset\") or between them"
	case m.Kind == PodTarget:
		return condition.PacketsLost, "The packets are lost on the way. Run \"kubewright doctor\" to look for the " +
			"cause, and " + v.hint(node, m)
	case missedKinds[PodTarget]:
		return "", "Fix the traffic to Pods on other nodes first; it probably has the same cause"
	case missedKinds[APITarget] && missedKinds[DNSTarget] && v.cluster.KubeProxy.Disabled:
		return condition.ServicesUnreachable,
			"Services do not work on this node: check the component that replaces kube-proxy"
	case missedKinds[APITarget] && missedKinds[DNSTarget]:
		return condition.ServicesUnreachable,
			fmt.Sprintf("Services do not work on this node: kube-proxy must be running and "+
				"have written its rules. \"kubewright logs %s kube-proxy\" shows its log; \"kubectl -n kube-system "+
				"delete pod -l k8s-app=kube-proxy --field-selector spec.nodeName=%s\" restarts it", node, node)
	case m.mayLackEndpoints():
		return condition.PacketsLost, fmt.Sprintf("After an outage of the API, nodes need up to two minutes to learn "+
			"of its return. If this lasts longer, check that \"kubectl -n default get endpointslice kubernetes\" "+
			"lists the API servers, and that Pods may connect to their port %d", v.cluster.Cluster.APIServer.Port)
	case m.Kind == APITarget:
		return condition.PacketsLost, fmt.Sprintf("Other Services work, so check that the API servers are ready "+
			"and that Pods may connect to port %d of the control planes", v.cluster.Cluster.APIServer.Port)
	}
	return condition.ClusterDNSDown, "Check that CoreDNS is running (\"kubectl -n kube-system get pods -l " +
		"k8s-app=kube-dns\"), and read its log (\"kubectl -n kube-system logs -l k8s-app=kube-dns\")"
}
