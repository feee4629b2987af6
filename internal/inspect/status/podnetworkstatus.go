package status

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/measure"
	"github.com/kubewright/kubewright/internal/resource/podnetwork"
)

// PodNetworkStatus describes what Pods can reach, probed from the network namespace of a Pod on each node.
type PodNetworkStatus struct {
	// Nodes is the number of nodes, and Asked the number that had a Pod to probe from. In a large cluster only a sample
	// is probed.
	Nodes int `json:"nodes"`
	Asked int `json:"asked"`
	// Why is the reason why no node was probed.
	Why string `json:"why,omitempty"`
	// Pods, API and DNS count the probes of Pods on other nodes, the API's Service and the cluster DNS.
	Pods ReachStatus `json:"pods"`
	API  ReachStatus `json:"api"`
	DNS  ReachStatus `json:"dns"`
	// ControlPlanes counts the probes from the hosts of control plane nodes to Pods on other nodes.
	ControlPlanes ReachStatus `json:"controlPlanes,omitzero"`
	// Families lists the IP families that were probed from Pods, "IPv4" first. It is empty unless IPv6 is among them.
	Families []string `json:"families,omitempty"`
	// From holds the result for each node in the sample.
	From []NodeReachStatus `json:"from"`
}

// ReachStatus counts the nodes from which a kind of target was probed, and those from which it was reached.
type ReachStatus struct {
	Tried   int `json:"tried"`
	Reached int `json:"reached"`
}

// NodeReachStatus describes what the Pods of one node can reach. State is healthy if they reach every target, and
// unknown if there is no Pod to probe from.
type NodeReachStatus struct {
	Node  string `json:"node"`
	State Health `json:"state"`
	// Why is the reason for an unknown state.
	Why string `json:"why,omitempty"`
	// Pod is the namespace and name of the Pod that was probed from.
	Pod string `json:"pod,omitempty"`
	// Missed lists the targets that were not reached.
	Missed []MissedTarget `json:"missed,omitempty"`
	// HostMissed lists the Pods that a control plane node did not reach from the host's own network. They do not affect
	// State.
	HostMissed []MissedTarget `json:"hostMissed,omitempty"`

	podInKubeSystem bool // the Pod is in kube-system
	noPod           bool // there is no Pod to probe from
}

// MissedTarget is a target that the Pods of a node cannot reach.
type MissedTarget struct {
	// Kind is pod, api or dns.
	Kind TargetKind `json:"kind"`
	// Name is the Pod, the Service, or the DNS name that was queried. Node is the node of a target Pod.
	Name    string         `json:"name"`
	Node    string         `json:"node,omitempty"`
	Address netip.AddrPort `json:"address"`
	// Obstacle is no-answer, rejected, no-route or no-name. Why gives the details.
	Obstacle measure.Obstacle `json:"obstacle"`
	Why      string           `json:"why"`
}

// TargetKind is the kind of a probe target.
type TargetKind string

// The kinds of targets.
const (
	PodTarget TargetKind = "pod"
	APITarget TargetKind = "api"
	DNSTarget TargetKind = "dns"
)

// target is an address that the Pods of a node try to reach.
type target struct {
	measure.Target
	kind       TargetKind
	name, node string
}

// missed describes the target after a probe that failed.
func (t target) missed(r measure.Reached) MissedTarget {
	return MissedTarget{Kind: t.kind, Name: t.name, Node: t.node, Address: t.At, Obstacle: r.Obstacle, Why: r.Why}
}

const (
	// MaxProbedNodes limits the number of nodes from which the Pod network is probed. A cluster-wide fault also shows
	// in a sample, and the next probe picks different nodes.
	MaxProbedNodes = 64
	// maxPodTargets is the number of other nodes on which each node tries to reach a Pod.
	maxPodTargets = 2
	// apiServicePort is the port of the Service default/kubernetes, which the API servers create.
	apiServicePort = 443
	dnsPort        = 53
)

// sampleNodes returns the nodes to probe: all nodes or, in a large cluster, the preferred nodes followed by others
// spread evenly over the list. offset shifts which of the other nodes are picked.
func sampleNodes(nodes []string, preferred map[string]bool, offset int) []string {
	if len(nodes) <= MaxProbedNodes {
		return nodes
	}

	var sample, others []string
	for _, n := range nodes {
		if preferred[n] && len(sample) < MaxProbedNodes {
			sample = append(sample, n)
		} else {
			others = append(others, n)
		}
	}

	room := MaxProbedNodes - len(sample)
	for i := range room {
		sample = append(sample, others[(offset+i*len(others)/room)%len(others)])
	}
	return sample
}

// remotePods returns the addresses of a few Pods on other nodes. Each node starts at a different Pod, so that a small
// cluster is covered completely.
func (v *statusData) remotePods(node string) []target {
	var list []target
	pods := v.probes.targets.Pods
	begin := max(0, slices.IndexFunc(v.cluster.Hosts, func(h v1alpha1.Host) bool { return h.Name == node }))
	coveredNodes := map[string]bool{node: true}
	for i := range pods {
		p := pods[(begin+i)%len(pods)]
		if coveredNodes[p.Node] || len(coveredNodes) > maxPodTargets {
			continue // one Pod for each node, on at most maxPodTargets other nodes
		}
		if v.cluster.Host(p.Node) != nil && v.unreachable(p.Node) != "" {
			continue // Pods on an unreachable host may be down too
		}
		if p.Shielded && v.cluster.Enforcer() != cluster.NoEnforcer {
			continue
		}
		coveredNodes[p.Node] = true
		for _, at := range p.At {
			list = append(list, target{Target: measure.Target{At: at}, kind: PodTarget, name: p.Name, node: p.Node})
		}
	}
	return list
}

// podTargets returns the targets that the Pods of a node must reach: Pods on other nodes, the API's Service, the
// cluster DNS and the node's DNS cache.
func (v *statusData) podTargets(node string) []target {
	list := v.remotePods(node)
	serviceAddresses := v.cluster.ServiceAddress(1) // the first address of each Service CIDR
	if len(serviceAddresses) == 0 {
		return list
	}

	api := serviceAddresses[0] // default/kubernetes has an address only in the first IP family
	at := netip.AddrPortFrom(api, apiServicePort)
	list = append(list, target{Target: measure.Target{At: at}, kind: APITarget, name: "default/kubernetes"})
	name := "kubernetes.default.svc." + v.cluster.Network.DNSDomain
	for i, server := range v.probedNameServers() {
		a, err := netip.ParseAddr(server)
		if err != nil {
			continue
		}
		dnsQuery := measure.Target{At: netip.AddrPortFrom(a, dnsPort), Name: name + ".", IPv6: api.Is6()}
		list = append(list, target{Target: dnsQuery, kind: DNSTarget, name: name})
		if i == 0 { // a node has only one DNS cache, so query it once
			list = append(list, v.dnsCacheTargets(node, dnsQuery)...)
		}
	}
	return list
}

// probedNameServers returns the first address in kubelet.clusterDNS, or else the address of CoreDNS in each IP family.
func (v *statusData) probedNameServers() []string {
	switch own := v.cluster.Cluster.Kubelet.ClusterDNS; {
	case len(own) > 0:
		return own[:1]
	case v.cluster.Addons.CoreDNS.Disabled:
		return nil
	}
	return v.cluster.ClusterDNS()
}

// podNetwork summarizes the results in v.probes: for each probed node, the targets that it missed, and for each kind of
// target, the number of nodes that reached it.
func (v *statusData) podNetwork() PodNetworkStatus {
	s := PodNetworkStatus{Nodes: len(v.cluster.Nodes()), Why: v.probes.why, From: []NodeReachStatus{}}
	var ipv4, ipv6 bool
	for _, name := range v.probes.nodes {
		n := NodeReachStatus{Node: name, State: Unknown}
		var result podnetwork.PodReachFound
		n.Why = v.probes.found[name].Get(podnetwork.PodReachReport{}.ID(), &result)
		if n.Why == "" && result.Pod == "" {
			n.noPod = true
			n.Why = "the node has no Pod that uses the Pod network and has no egress NetworkPolicy"
		}

		if n.Why == "" { // the probe ran from a Pod on this node
			s.Asked++
			n.State = Healthy // countReached changes the state if the Pod missed a target
			n.Pod = result.Namespace + "/" + result.Pod
			n.podInKubeSystem = result.Namespace == "kube-system"
			v.countReached(&s, &n, result.Reached)
		}

		for _, r := range result.Reached {
			ipv4 = ipv4 || r.At.Addr().Is4()
			ipv6 = ipv6 || r.At.Addr().Is6()
		}
		v.countHostReached(&s, &n, result.HostReached)
		s.From = append(s.From, n)
	}

	// Families stays empty if only IPv4 was probed.
	if ipv4 && ipv6 {
		s.Families = []string{"IPv4", "IPv6"}
	} else if ipv6 {
		s.Families = []string{"IPv6"}
	}
	if s.Asked == 0 && s.Why == "" {
		s.Why = "no node has a Pod that uses the Pod network"
		if len(v.probes.targets.Restricted) > 0 {
			s.Why += " outside the namespaces with egress policies"
		}
	}
	return s
}

// countReached adds a node to the counts in s, once for each kind of target, and lists the targets that its Pods missed
// in n. results is in the order of podTargets.
func (v *statusData) countReached(s *PodNetworkStatus, n *NodeReachStatus, results []measure.Reached) {
	counts := map[TargetKind]*ReachStatus{PodTarget: &s.Pods, APITarget: &s.API, DNSTarget: &s.DNS,
		DNSCacheTarget: {}} // the status has no count for the DNS cache
	tried := map[TargetKind]bool{}
	missed := map[TargetKind]bool{}
	for i, t := range v.podTargets(n.Node) {
		tried[t.kind] = true
		if i < len(results) && results[i].Obstacle != "" {
			n.State = Unhealthy
			missed[t.kind] = true
			n.Missed = append(n.Missed, t.missed(results[i]))
		}
	}

	for kind := range tried {
		counts[kind].Tried++
		if !missed[kind] {
			counts[kind].Reached++
		}
	}
}

// Text returns a one-line summary, such as "tested on 3 of 5 nodes: 3 reach other nodes, 3 the API, 2 DNS".
func (s PodNetworkStatus) Text() string {
	if s.Asked == 0 {
		return "not tested: " + s.Why
	}

	var parts []string
	for _, p := range []struct {
		ReachStatus
		what string
	}{{s.Pods, "other nodes"}, {s.API, "the API"}, {s.DNS, "DNS"}} {
		count := fmt.Sprint(p.Reached)
		if p.Tried < s.Asked {
			count += fmt.Sprintf(" of %d", p.Tried)
		}
		if len(parts) == 0 { // only the first part has the verb
			count += " reach"
		}
		if p.Tried > 0 {
			parts = append(parts, count+" "+p.what)
		}
	}

	families := ""
	if len(s.Families) > 0 {
		families = " over " + strings.Join(s.Families, " and ")
	}
	return fmt.Sprintf("tested on %d of %d nodes%s: %s", s.Asked, s.Nodes, families, strings.Join(parts, ", "))
}

// addPodNetworkFindings reports the targets that Pods and control plane hosts cannot reach.
func (c *checker) addPodNetworkFindings(s PodNetworkStatus) {
	for _, n := range s.From {
		missedKinds := map[TargetKind]bool{}
		for _, m := range n.Missed {
			missedKinds[m.Kind] = true
		}

		for _, m := range n.Missed {
			cause, remedy := c.podNetworkCause(n.Node, m, missedKinds)
			if cause == condition.ClusterDNSDown && c.otherFamilyResolves(n) {
				remedy = fmt.Sprintf("DNS works in the other IP family, so check this family's firewall rules, and "+
					"kube-proxy's log (\"kubewright logs %s kube-proxy\")", n.Node)
			}
			finding := m.finding(n.Node, cause, remedy)
			if cause == condition.ClusterDNSDown {
				finding = c.withDNSPolicies(finding)
			}
			if c.policyMayBlock(n) {
				finding.Severity = plan.SeverityWarning
				finding.Message += "; a policy of the network plugin may block this traffic from " + n.Pod
			}
			c.list = append(c.list, finding)
		}
	}

	c.addHostReachFindings(s)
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

// finding returns the error for a node that misses the target. Its subject is the target's IP address.
func (m MissedTarget) finding(node string, cause condition.Reason, remedy string) plan.Finding {
	reasons := map[TargetKind]condition.Reason{PodTarget: condition.PodsUnreachable,
		DNSCacheTarget: condition.DNSCacheDown}
	return plan.Finding{Severity: plan.SeverityError, Kind: condition.KindOf(cause), Host: node,
		Reason: cmp.Or(reasons[m.Kind], condition.ClusterIPUnreachable), Cause: cause,
		Subject: m.Address.Addr().String(), Peer: m.Node, Message: m.text(), Remedy: remedy}
}

func (m MissedTarget) text() string {
	switch m.Kind {
	case PodTarget:
		return fmt.Sprintf("Pods on this node cannot reach Pods on %s (%s, %s): %s", m.Node, m.Name, m.Address, m.Why)
	case DNSCacheTarget:
		return fmt.Sprintf("Pods on this node get no response from the DNS cache (%s): %s", m.Address, m.Why)
	case APITarget:
		return fmt.Sprintf("Pods on this node cannot reach the API (Service %s, %s): %s", m.Name, m.Address, m.Why)
	}
	return fmt.Sprintf("Pods on this node cannot resolve %s (DNS Service, %s): %s", m.Name, m.Address, m.Why)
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

	switch {
	case m.Kind == DNSCacheTarget && !missedKinds[DNSTarget]:
		return "", dnsCacheRemedy
	case m.Kind == PodTarget && m.Obstacle == measure.NoRoute:
		command := "ip route"
		if m.Address.Addr().Is6() {
			command = "ip -6 route"
		}
		return condition.NoPodRoute, fmt.Sprintf("Check that %q on the host lists the Pod CIDR of each node; %s",
			command, v.hint(node, m))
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
