package status

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// runsAPIServer reports whether a node's host runs an API server and has joined the Pod network.
func (v *statusData) runsAPIServer(node string) bool {
	return component.HasAPIServer(v.hosts[node]) && v.hosts[node].Kubernetes.Joined
}

// hostTargets returns the targets that a node tries from the host's own network. They are those of its Pods, except the
// ones that may serve only Pods.
func (v *statusData) hostTargets(node string) []target {
	enforced := v.cluster.Enforcer() != cluster.NoEnforcer
	guardsDNS := enforced && len(v.probes.targets.DNS.Policies) > 0
	// Without ready DNS Pods, the network plugin or the user's own name server may not be installed yet.
	hasCoreDNS := len(v.probes.targets.Pods) > 0 && len(v.cluster.Cluster.Kubelet.ClusterDNS) == 0

	return lists.Filter(v.podTargets(node), func(t target) bool {
		switch t.kind {
		case PodTarget:
			return !enforced || !t.isolated
		case DNSTarget:
			return hasCoreDNS && !guardsDNS
		}
		return t.kind == APITarget
	})
}

// hostMustReach reports whether it is a fault if a node's host misses a target. Pods with hostNetwork use
// Services, an API server connects to webhooks, and the host stands in for the Pods of a node that has none.
func (v *statusData) hostMustReach(n NodeReachStatus, m MissedTarget) bool {
	switch m.Kind {
	case PodTarget:
		return n.FromHost || v.runsAPIServer(n.Node)
	case DNSTarget: // the API's Service shows a missing route on every node, with or without Pods
		return n.FromHost && !m.lacksServiceRoute()
	}
	return true
}

// countHostReached lists the targets that a node's host must reach and missed in n, and counts the control plane nodes
// in s. results has one entry for each of the node's hostTargets.
func (v *statusData) countHostReached(s *PodNetworkStatus, n *NodeReachStatus, targets []target,
	results []measure.Reached) {
	n.HostMissed = lists.Filter(missedTargets(targets, results),
		func(m MissedTarget) bool { return v.hostMustReach(*n, m) })

	if v.runsAPIServer(n.Node) && slices.ContainsFunc(targets, func(t target) bool { return t.kind == PodTarget }) {
		s.ControlPlanes.count(!kindsOf(n.HostMissed)[PodTarget])
	}
}

// addHostReachFindings reports the targets that hosts cannot reach. It omits a destination if a failed probe from a Pod
// is already reported for it as an error. If that probe is reported only as a warning, because a policy may block it,
// the host's failure is still reported, or else status would succeed.
func (c *checker) addHostReachFindings(s PodNetworkStatus) {
	type destination struct {
		node string
		kind TargetKind
		ipv6 bool
	}
	destinationOf := func(from string, m MissedTarget) destination {
		if m.Kind == PodTarget {
			return destination{node: m.Node, kind: m.Kind, ipv6: m.Address.Addr().Is6()}
		}
		return destination{node: from, kind: m.Kind, ipv6: m.Address.Addr().Is6()} // each node serves its Services
	}

	reportedAsError := map[destination]bool{}
	for _, n := range s.From {
		for _, m := range n.Missed {
			if !c.policyMayBlock(n) {
				reportedAsError[destinationOf(n.Node, m)] = true
			}
		}
	}

	for _, n := range s.From {
		for _, m := range n.HostMissed {
			hasOwnCause := n.FromHost && m.isDiverted()
			switch {
			case m.lacksServiceRoute():
				c.list = append(c.list, c.serviceRouteFinding(n.Node, m))
			case hasOwnCause || !reportedAsError[destinationOf(n.Node, m)]:
				c.list = append(c.list, c.hostReachFinding(n, m))
			}
		}
	}
}

// lacksServiceRoute reports whether a host missed a Service for lack of a route. The kernel routes the host's own
// connections before kube-proxy's rules translate their address. Pods do not need that route.
func (m MissedTarget) lacksServiceRoute() bool { return m.Kind != PodTarget && m.Route.Failure != "" }

// serviceRouteFinding returns the finding for a host that has no route to a Service.
func (v *statusData) serviceRouteFinding(node string, m MissedTarget) plan.Finding {
	destination := m.Address.Addr().String()
	for _, cidr := range cluster.Prefixes(v.cluster.Network.ServiceRanges) {
		if cidr.Contains(m.Address.Addr()) {
			destination = cidr.String()
		}
	}

	device := "INTERFACE"
	for _, address := range v.cluster.PodFamilyAddresses(*v.cluster.Host(node)) {
		if name, _, found := v.hosts[node].InterfaceOf(address); found && address.Is6() == m.Address.Addr().Is6() {
			device = name
		}
	}

	failure := condition.Newf(condition.NoServiceRoute, destination, "the host has no default route and no route to "+
		"%s, so Pods with hostNetwork cannot reach Services, and an API server cannot call webhooks", destination)
	return plan.NewFinding(plan.Error, node, failure, fmt.Sprintf(`Run "ip route add %s dev %s" on the host, `+
		"and add that route to its network configuration. It needs no gateway", destination, device))
}

// hostReachFinding returns the finding for a target that a node's host cannot reach. It is only a warning if a policy
// may block that traffic on purpose.
func (v *statusData) hostReachFinding(n NodeReachStatus, m MissedTarget) plan.Finding {
	cause, remedy := v.podNetworkCause(n.Node, m, kindsOf(n.HostMissed))
	isWebhookPath := m.Kind == PodTarget && v.runsAPIServer(n.Node)
	source := "the host"
	if isWebhookPath {
		source = "the API server's host"
	}

	finding := m.finding(n.Node, source, cause, remedy)
	if isWebhookPath && finding.Is(condition.PacketsLost, condition.PacketsRejected) {
		finding.Remedy = "Webhooks and aggregated APIs need this traffic. Check that the firewalls of both hosts, " +
			"and any between them, allow traffic from " + n.Node + " to the Pod CIDR; " + v.hint(n.Node, m)
	}
	if v.policyMayBlockHost(m) {
		finding.Severity = plan.Warning
		finding.Message += "; a policy of the network plugin may block this traffic"
	}
	return finding
}

// policyMayBlockHost reports whether the network plugin may keep a host from a target on purpose.
func (v *statusData) policyMayBlockHost(m MissedTarget) bool {
	switch {
	case m.Kind == APITarget: // the API servers are no Pods, so only a replacement for kube-proxy is in the way
		return v.cluster.KubeProxy.Disabled
	case v.cluster.Network.Plugin == v1alpha1.NoPlugin: // the user's plugin may block traffic in any way
		return true
	}
	// Calico's own policy types drop packets silently, so they can explain only a probe without a response.
	return v.cluster.UsesCalico() && m.Obstacle == measure.NoAnswer && !m.isDiverted()
}
