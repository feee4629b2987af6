package status

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// PodNetworkStatus describes what Pods can reach, probed on each node from the network namespace of a Pod or, if the
// node has no suitable Pod, from the host's own network.
type PodNetworkStatus struct {
	// Nodes is the number of nodes, and Asked the number that were probed. FromHost counts those probed without a Pod.
	Nodes    int `json:"nodes"`
	Asked    int `json:"asked"`
	FromHost int `json:"fromHost,omitempty"`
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
	// From holds the result for each node on which a probe was attempted.
	From []NodeReachStatus `json:"from"`
}

// ReachStatus counts the nodes from which a kind of target was probed, and those from which it was reached.
type ReachStatus struct {
	Tried   int `json:"tried"`
	Reached int `json:"reached"`
}

func (s *ReachStatus) count(reached bool) {
	s.Tried++
	if reached {
		s.Reached++
	}
}

// NodeReachStatus describes what the Pods of one node can reach. State is healthy if they reach every target, and
// unknown if the probe failed.
type NodeReachStatus struct {
	Node  string `json:"node"`
	State Health `json:"state"`
	// Why is the reason for an unknown state.
	Why string `json:"why,omitempty"`
	// Pod is the namespace and name of the Pod that was probed from.
	Pod string `json:"pod,omitempty"`
	// FromHost is true if the node has no Pod to probe from, so that State describes the probes from its host.
	FromHost bool `json:"fromHost,omitempty"`
	// Missed lists the targets that the Pod did not reach.
	Missed []MissedTarget `json:"missed,omitempty"`
	// HostMissed lists the targets that the node must reach from the host's own network, and did not.
	HostMissed []MissedTarget `json:"hostMissed,omitempty"`

	podInKubeSystem bool // the Pod is in kube-system
}

// missedAny reports whether the node's Pod or its host missed a target that it must reach.
func (n NodeReachStatus) missedAny() bool { return len(n.Missed)+len(n.HostMissed) > 0 }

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
	// Route is the route that the host's kernel chooses for the address.
	Route measure.Route `json:"route,omitzero"`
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
	isolated   bool // see kubeapi.PodTarget
}

// missedTargets returns the targets that were not reached. results is in the order of targets.
func missedTargets(targets []target, results []measure.Reached) (missed []MissedTarget) {
	for i, r := range results[:min(len(results), len(targets))] {
		if t := targets[i]; r.Obstacle != "" {
			missed = append(missed, MissedTarget{Kind: t.kind, Name: t.name, Node: t.node, Address: t.At,
				Obstacle: r.Obstacle, Why: r.Why, Route: r.Route})
		}
	}
	return missed
}

func kindsOf(missed []MissedTarget) map[TargetKind]bool {
	kinds := map[TargetKind]bool{}
	for _, m := range missed {
		kinds[m.Kind] = true
	}
	return kinds
}

const (
	// MaxProbedNodes is the size of a sample of nodes. A cluster-wide fault also shows in a sample, and the next one
	// has different nodes.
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

	return append(sample, lists.Spread(others, MaxProbedNodes-len(sample), offset)...)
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
			list = append(list, target{Target: measure.Target{At: at}, kind: PodTarget, name: p.Name, node: p.Node,
				isolated: p.Isolated})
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
		n.Why = v.probes.found[name].Get(podnetwork.PodReachReport{}, &result)
		if n.Why == "" {
			v.countNode(&s, &n, result)
		}

		for _, r := range slices.Concat(result.Reached, result.HostReached) {
			ipv4 = ipv4 || r.At.Addr().Is4()
			ipv6 = ipv6 || r.At.Addr().Is6()
		}
		s.From = append(s.From, n)
	}

	// Families stays empty if only IPv4 was probed.
	if ipv4 && ipv6 {
		s.Families = []string{"IPv4", "IPv6"}
	} else if ipv6 {
		s.Families = []string{"IPv6"}
	}
	if s.Asked == 0 && s.Why == "" {
		s.Why = "no node could be probed"
	}
	return s
}

// countNode fills in n from the result of its probe, and adds the node to the counts in s, once for each kind of
// target.
func (v *statusData) countNode(s *PodNetworkStatus, n *NodeReachStatus, result podnetwork.PodReachFound) {
	n.FromHost = result.Pod == ""
	targets := v.hostTargets(n.Node)
	v.countHostReached(s, n, targets, result.HostReached)
	missed := n.HostMissed

	s.Asked++
	if n.FromHost {
		s.FromHost++
	} else {
		targets = v.podTargets(n.Node)
		missed = missedTargets(targets, result.Reached)
		n.Missed = missed
		n.Pod = result.Namespace + "/" + result.Pod
		n.podInKubeSystem = result.Namespace == "kube-system"
	}

	n.State = Healthy
	if len(missed) > 0 {
		n.State = Unhealthy
	}
	missedKinds := kindsOf(missed)
	for kind, counts := range map[TargetKind]*ReachStatus{PodTarget: &s.Pods, APITarget: &s.API, DNSTarget: &s.DNS} {
		if slices.ContainsFunc(targets, func(t target) bool { return t.kind == kind }) {
			counts.count(!missedKinds[kind])
		}
	}
}

// Text returns a one-line summary, such as "tested on 5 of 5 nodes: 5 reach other nodes, 5 the API, 4 DNS".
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
	text := fmt.Sprintf("tested on %d of %d nodes%s: %s", s.Asked, s.Nodes, families, strings.Join(parts, ", "))
	if s.FromHost > 0 {
		text += fmt.Sprintf(" (%d without a Pod)", s.FromHost)
	}
	return text
}
