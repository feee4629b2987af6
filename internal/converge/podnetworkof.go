package converge

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/measure"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/container"
)

// PodNetworkStatus is what Pods reach, tried from the network of a Pod on each node.
type PodNetworkStatus struct {
	// Nodes is how many there are, Asked on how many of them there was a Pod to try from. Of many nodes, only a sample
	// is looked at.
	Nodes int `json:"nodes"`
	Asked int `json:"asked"`
	// Why none was asked.
	Why string `json:"why,omitempty"`
	// Pods on other nodes, API (its Service) and DNS (the cluster's) are from how many nodes each was tried and
	// reached.
	Pods ReachStatus `json:"pods"`
	API  ReachStatus `json:"api"`
	DNS  ReachStatus `json:"dns"`
	// From are the nodes that were looked at.
	From []NodeReachStatus `json:"from"`
}

// ReachStatus is from how many nodes Pods tried to reach something, and did.
type ReachStatus struct {
	Tried   int `json:"tried"`
	Reached int `json:"reached"`
}

// NodeReachStatus is what the Pods of a node reach: healthy if that is everything, unknown if there is none to try
// from.
type NodeReachStatus struct {
	Node  string `json:"node"`
	State Health `json:"state"`
	// Why it is not known.
	Why string `json:"why,omitempty"`
	// Pod whose network it was tried from, with its namespace.
	Pod string `json:"pod,omitempty"`
	// Missed are the targets that were not reached.
	Missed []MissedTarget `json:"missed,omitempty"`

	system bool // the Pod is the cluster's own
	empty  bool // there is no Pod to try it from
}

// MissedTarget is something that Pods of a node do not reach.
type MissedTarget struct {
	// Kind is pod, api or dns.
	Kind TargetKind `json:"kind"`
	// Name of the Pod, the Service, or what DNS was asked for; Node that the Pod is on.
	Name    string         `json:"name"`
	Node    string         `json:"node,omitempty"`
	Address netip.AddrPort `json:"address"`
	// Obstacle is no-answer, rejected, no-route, or no-name; Why says more.
	Obstacle measure.Obstacle `json:"obstacle"`
	Why      string           `json:"why"`
}

// TargetKind is what kind of thing Pods try to reach.
type TargetKind string

// The kinds of targets.
const (
	PodTarget TargetKind = "pod"
	APITarget TargetKind = "api"
	DNSTarget TargetKind = "dns"
)

// target is something that Pods of a node try to reach.
type target struct {
	measure.Target
	kind       TargetKind
	name, node string
}

const (
	// maxTried are how many nodes are asked: in a large cluster, whatever is wrong everywhere shows on a few, and the
	// next look takes others.
	maxTried = 64
	// maxPodTargets are on how many other nodes the Pods of each try to reach one.
	maxPodTargets = 2
	// apiServicePort is that of the Service default/kubernetes, which API servers make.
	apiServicePort = 443
	dnsPort        = 53
)

// sampled are the nodes to ask: all, or some of many: those that come first, then others evenly from all over the list.
// Where these begin, a turn says.
func sampled(nodes []string, first map[string]bool, turn int) []string {
	if len(nodes) <= maxTried {
		return nodes
	}
	var list, others []string
	for _, n := range nodes {
		if first[n] && len(list) < maxTried {
			list = append(list, n)
		} else {
			others = append(others, n)
		}
	}
	room := maxTried - len(list)
	for i := range room {
		list = append(list, others[(turn+i*len(others)/room)%len(others)])
	}
	return list
}

// podTargets are what Pods of a node have to reach. Pods of different nodes begin with different others, so that no
// node is left out where there are few.
func (v *seen) podTargets(node string) []target {
	var list []target
	all := v.tried.targets.Pods
	begin := max(0, slices.IndexFunc(v.cluster.Hosts, func(h v1alpha1.Host) bool { return h.Name == node }))
	on := map[string]bool{node: true}
	for i := range all {
		p := all[(begin+i)%len(all)]
		// What an unreachable host carries may be down with it.
		if on[p.Node] || len(on) > maxPodTargets || v.cluster.Host(p.Node) != nil && v.unreachable(p.Node) != "" {
			continue
		}
		on[p.Node] = true
		for _, at := range p.At {
			list = append(list, target{measure.Target{At: at}, PodTarget, p.Name, p.Node})
		}
	}
	service := v.cluster.ServiceAddress(1)
	if len(service) == 0 {
		return list
	}
	api := service[0] // default/kubernetes has an address of the first family alone
	at := netip.AddrPortFrom(api, apiServicePort)
	list = append(list, target{measure.Target{At: at}, APITarget, "default/kubernetes", ""})
	// Without CoreDNS of Kubewright's, there is DNS only if the cluster file says where.
	servers := v.cluster.ClusterDNS()
	if len(servers) > 0 && (!v.cluster.Addons.CoreDNS.Disabled || len(v.cluster.Kubelet.ClusterDNS) > 0) {
		if a, err := netip.ParseAddr(servers[0]); err == nil {
			name := "kubernetes.default.svc." + v.cluster.Network.DNSDomain
			ask := measure.Target{At: netip.AddrPortFrom(a, dnsPort), Name: name + ".", IPv6: api.Is6()}
			list = append(list, target{ask, DNSTarget, name, ""})
			list = append(list, v.dnsCacheTargets(node, ask)...)
		}
	}
	return list
}

// podNetwork is what was found out of the Pod network.
func (v *seen) podNetwork() PodNetworkStatus {
	s := PodNetworkStatus{Nodes: len(v.cluster.Nodes()), Why: v.tried.why, From: []NodeReachStatus{}}
	for _, name := range v.tried.nodes {
		n := NodeReachStatus{Node: name, State: Unknown}
		var found container.PodReachFound
		n.Why = v.tried.found[name].Get(container.PodReachReport{}.ID(), &found)
		if n.Why == "" && found.Pod == "" {
			n.empty = true
			n.Why = "no Pod on it has a network of its own and is free of NetworkPolicies on what it sends"
		}
		if n.Why == "" {
			s.Asked++
			n.State, n.Pod, n.system = Healthy, found.Namespace+"/"+found.Pod, found.Namespace == "kube-system"
			v.reached(&s, &n, found.Reached)
		}
		s.From = append(s.From, n)
	}
	if s.Asked == 0 && s.Why == "" {
		s.Why = "no node has a Pod with a network of its own"
	}
	return s
}

// reached counts what the Pods of a node reach, and notes what they do not.
func (v *seen) reached(s *PodNetworkStatus, n *NodeReachStatus, found []measure.Reached) {
	counts := map[TargetKind]*ReachStatus{PodTarget: &s.Pods, APITarget: &s.API, DNSTarget: &s.DNS,
		DNSCacheTarget: {}}
	kinds, missed := map[TargetKind]bool{}, map[TargetKind]bool{}
	for i, t := range v.podTargets(n.Node) {
		kinds[t.kind] = true
		if i < len(found) && found[i].Obstacle != "" {
			n.State, missed[t.kind] = Unhealthy, true
			n.Missed = append(n.Missed, MissedTarget{t.kind, t.name, t.node, t.At, found[i].Obstacle, found[i].Why})
		}
	}
	for kind := range kinds {
		counts[kind].Tried++
		if !missed[kind] {
			counts[kind].Reached++
		}
	}
}

// Text is what Pods reach, in a sentence: "asked on 3 of 5 nodes: 3 reach other nodes, 3 the API, 2 DNS".
func (s PodNetworkStatus) Text() string {
	if s.Asked == 0 {
		return "not asked: " + s.Why
	}
	var parts []string
	for _, p := range []struct {
		ReachStatus
		what string
	}{{s.Pods, "other nodes"}, {s.API, "the API"}, {s.DNS, "DNS"}} {
		n := fmt.Sprint(p.Reached)
		if p.Tried < s.Asked {
			n += fmt.Sprintf(" of %d", p.Tried)
		}
		if len(parts) == 0 {
			n += " reach"
		}
		if p.Tried > 0 {
			parts = append(parts, n+" "+p.what)
		}
	}
	return fmt.Sprintf("asked on %d of %d nodes: %s", s.Asked, s.Nodes, strings.Join(parts, ", "))
}

// ofPodNetwork is about what Pods do not reach.
func (v *seen) ofPodNetwork(f *found, s PodNetworkStatus) {
	for _, n := range s.From {
		missed := map[TargetKind]bool{}
		for _, m := range n.Missed {
			missed[m.Kind] = true
		}
		for _, m := range n.Missed {
			kind, remedy := v.podNetworkCause(n.Node, m, missed)
			one := plan.Finding{
				Severity: plan.SeverityError, Kind: kind, Host: n.Node, Message: m.text(), Remedy: remedy,
			}
			// Calico and other plugins have policies of their own, which the API does not show.
			if !v.cluster.Network.IgnoresPolicies() && !n.system {
				one.Severity = plan.SeverityWarning
				one.Message += "; a policy of the network plugin may forbid it to " + n.Pod
			}
			f.list = append(f.list, one)
		}
	}
}

func (m MissedTarget) text() string {
	switch m.Kind {
	case PodTarget:
		return fmt.Sprintf("its Pods do not reach Pods on %s (%s, %s): %s", m.Node, m.Name, m.Address, m.Why)
	case DNSCacheTarget:
		return fmt.Sprintf("its Pods get no answer from the DNS cache (%s): %s", m.Address, m.Why)
	case APITarget:
		return fmt.Sprintf("its Pods do not reach the API (Service %s, %s): %s", m.Name, m.Address, m.Why)
	}
	return fmt.Sprintf("its Pods cannot resolve %s (DNS Service, %s): %s", m.Name, m.Address, m.Why)
}

// podNetworkCause is what a target is most likely missed for, by what else is, and what to do about it.
func (v *seen) podNetworkCause(node string, m MissedTarget, missed map[TargetKind]bool) (plan.Kind, string) {
	switch {
	case m.Kind == DNSCacheTarget && !missed[DNSTarget]:
		return "", dnsCacheRemedy
	case m.Kind == PodTarget && m.Obstacle == measure.NoRoute:
		return plan.KindPodRoute, "\"ip route\" on the host should name the Pod CIDR of each node; " +
			network.Hint(v.cluster)
	case m.Kind == PodTarget:
		return plan.KindPodFirewall, "Look for a firewall that drops what Pods send, on either host " +
			"(\"nft list ruleset\") or between them; " + network.Hint(v.cluster)
	case missed[PodTarget]:
		return "", "Most likely it is for the same reason as with Pods on other nodes: begin there"
	case missed[APITarget] && missed[DNSTarget] && v.cluster.KubeProxy.Disabled:
		return plan.KindServices, "Services do not work there: check what replaces kube-proxy on this node"
	case missed[APITarget] && missed[DNSTarget]:
		return plan.KindServices, fmt.Sprintf("Services do not work there: kube-proxy has to run on the node "+
			"and write its rules. \"kubewright logs %s kube-proxy\" shows what it says; \"kubectl -n kube-system delete "+
			"pod "+
			"-l k8s-app=kube-proxy --field-selector spec.nodeName=%s\" restarts it", node, node)
	case m.Kind == APITarget:
		return plan.KindPodFirewall, fmt.Sprintf("Other Services work: look for a firewall that keeps Pods "+
			"from port %d of control planes", v.cluster.Cluster.APIServer.Port)
	}
	return plan.KindClusterDNS, "\"kubectl -n kube-system get pods -l k8s-app=kube-dns\" shows whether CoreDNS runs, " +
		"\"kubectl -n kube-system logs -l k8s-app=kube-dns\" what it says"
}
