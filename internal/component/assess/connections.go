package assess

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const (
	kubeletPort = 10250
	// maxTested limits the workers whose connections are tested at once. A host that is not prepared yet has room for
	// only 1,024 neighbors (gc_thresh3), and drops the packets to further ones.
	maxTested = 500
	// udpSenders is the number of nodes that send to every new node.
	udpSenders = 3
)

// Connection is a port that one host must reach on another.
type Connection struct {
	From, To string
	Protocol string
	At       netip.AddrPort
	// Failure states why the port was not reached.
	Failure string
}

// IsNew reports whether a host has yet to join a cluster. A host that awaits adoption is not new.
func IsNew(f facts.Host) bool {
	return f.Identity.Cluster == "" && !slices.Contains(f.Carries, "kubelet.service")
}

// OpensFirewall reports whether apply opens or stops a host's firewall. A test of the host's ports could not tell that
// firewall from one in the network.
func OpensFirewall(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) bool {
	return f.Firewall != "" && c.PreparationOf(h).Firewall != v1alpha1.Leave
}

// Connections returns the connections to test from and to the selected hosts. Their number grows linearly with the
// hosts: each TCP connection has a control plane or etcd host at one end, and a node has few UDP senders.
func Connections(c *cluster.Cluster, hosts map[string]facts.Host, selected func(facts.Host) bool) []Connection {
	addresses, tested := testedHosts(c, hosts, selected)
	if len(tested) == 0 {
		return nil
	}

	set := connectionSet{cluster: c, hosts: hosts, addresses: addresses, tested: tested, added: map[Connection]bool{}}
	controlPlanes := c.With(v1alpha1.ControlPlane)
	nodes := c.Nodes()
	// Each call of set.add names the port, then its clients, then its servers.
	for _, etcd := range c.EtcdClusters() {
		set.add("tcp", etcd.ClientPort, controlPlanes, etcd.Hosts...)
		set.add("tcp", etcd.PeerPort, etcd.Hosts, etcd.Hosts...)
	}

	set.add("tcp", c.Cluster.APIServer.Port, nodes, controlPlanes...)
	set.add("tcp", kubeletPort, controlPlanes, nodes...)
	if port, alwaysTunnels := network.TunnelPort(c); alwaysTunnels {
		// A node can receive the test packets only until the kernel uses the port.
		receivers := lists.Filter(nodes, func(h v1alpha1.Host) bool {
			return tested[h.Name] && (IsNew(hosts[h.Name]) || network.AwaitsWireGuard(c, hosts[h.Name]))
		})
		set.add("udp", port, nodes[:min(len(nodes), udpSenders)], receivers...)
		// Each receiver also sends to the next, because the rules between workers may differ from those for the first
		// nodes.
		for i := range receivers {
			next := receivers[(i+1)%len(receivers)]
			set.add("udp", port, receivers[i:i+1], next)
		}
	}
	return set.list
}

// connectionSet collects the connections to test, in order and without duplicates.
type connectionSet struct {
	cluster *cluster.Cluster
	hosts   map[string]facts.Host
	// addresses and tested are the results of testedHosts.
	addresses map[string]netip.Addr
	tested    map[string]bool

	list  []Connection
	added map[Connection]bool // the elements of list
}

// add adds the connections from each client to a port on each server, if they can be tested.
func (s *connectionSet) add(protocol string, port int, clients []v1alpha1.Host, servers ...v1alpha1.Host) {
	for _, to := range servers {
		if !s.canReceive(to) {
			continue
		}

		at := netip.AddrPortFrom(s.addresses[to.Name], uint16(port))
		for _, from := range clients {
			hasTestedEnd := s.tested[from.Name] || s.tested[to.Name]
			if from.Name == to.Name || !hasTestedEnd || !s.canSend(from) {
				continue
			}
			connection := Connection{From: from.Name, To: to.Name, Protocol: protocol, At: at}
			if !s.added[connection] {
				s.added[connection] = true
				s.list = append(s.list, connection)
			}
		}
	}
}

// canReceive reports whether connections to a host can be tested.
func (s *connectionSet) canReceive(h v1alpha1.Host) bool {
	return s.addresses[h.Name].IsValid() && !OpensFirewall(s.cluster, h, s.hosts[h.Name])
}

// canSend reports whether connections from a host can be tested. A firewall that apply stops may filter outgoing
// packets until then.
func (s *connectionSet) canSend(h v1alpha1.Host) bool {
	stopsFirewall := s.hosts[h.Name].Firewall != "" && s.cluster.PreparationOf(h).Firewall == v1alpha1.Disable
	return s.addresses[h.Name].IsValid() && !stopsFirewall
}

// testedHosts returns the node addresses of the reachable hosts that take part in the connection test, and the names of
// the selected hosts among them. Selected and unselected hosts are sampled separately: of more than maxTested, it takes
// an even sample, plus all hosts that run static Pods.
func testedHosts(c *cluster.Cluster, hosts map[string]facts.Host, selected func(facts.Host) bool,
) (addresses map[string]netip.Addr, tested map[string]bool) {
	addresses = map[string]netip.Addr{}
	tested = map[string]bool{}
	for _, isSelected := range []bool{true, false} {
		group := lists.Filter(c.Hosts, func(h v1alpha1.Host) bool { return selected(hosts[h.Name]) == isSelected })
		stride := (len(group) + maxTested - 1) / maxTested // rounded up, so that the sample has at most maxTested hosts
		for i, h := range group {
			address, _ := netip.ParseAddr(cluster.NodeAddress(h))
			hasAddress := slices.Contains(hosts[h.Name].Addresses, address.Unmap()) // false for an unreachable host
			inSample := i%stride == 0 || c.RunsStaticPods(h)
			if !hasAddress || !inSample {
				continue
			}
			addresses[h.Name] = address.Unmap()
			if isSelected {
				tested[h.Name] = true
			}
		}
	}
	return addresses, tested
}

// ClosedPorts returns the findings of a plan about failed connections. They block a new cluster as a whole. In a
// running cluster, they block only the hosts that join, and only warn if an unhealthy member (a host that is already
// in the cluster) is the likelier cause.
func ClosedPorts(c *cluster.Cluster, hosts map[string]facts.Host, results []Connection) (findings []plan.Finding) {
	failedByHost := map[string][]Connection{}
	running := inventory.Bootstrapped(hosts)
	type hostPort struct {
		host string
		port uint16
	}

	// A connection is attributed to its new host, preferably the destination. In a new cluster, the empty host stands
	// for the whole cluster.
	attribute := func(result Connection) hostPort {
		switch {
		case !running:
			return hostPort{host: "", port: result.At.Port()}
		case IsNew(hosts[result.To]):
			return hostPort{host: result.To, port: result.At.Port()}
		}
		return hostPort{host: result.From, port: result.At.Port()}
	}

	linksNewHostAndMember := func(result Connection) bool {
		return running && IsNew(hosts[result.From]) != IsNew(hosts[result.To])
	}
	// A failure on an etcd port always blocks: a new etcd member that cannot reach all others endangers the quorum.
	isEtcdPort := map[int]bool{}
	for _, e := range c.EtcdClusters() {
		isEtcdPort[e.ClientPort] = true
		isEtcdPort[e.PeerPort] = true
	}

	// If a new host has a working connection with one member on a port, then a failure with another member on that port
	// is likely that member's fault.
	worksWithSomeMember := map[hostPort]bool{}
	for _, result := range results {
		if key := attribute(result); result.Failure != "" {
			failedByHost[key.host] = append(failedByHost[key.host], result)
		} else if linksNewHostAndMember(result) && !isEtcdPort[int(key.port)] {
			worksWithSomeMember[key] = true
		}
	}

	for _, host := range slices.Sorted(maps.Keys(failedByHost)) {
		finding := plan.Finding{Host: host, Reason: condition.PortUnreachable,
			Message: DescribeClosed(failedByHost[host]), Remedy: ClosedRemedy}
		blocks := slices.ContainsFunc(failedByHost[host], func(result Connection) bool {
			likelyMemberFault := linksNewHostAndMember(result) && worksWithSomeMember[attribute(result)]
			return !likelyMemberFault
		})
		finding.Severity = plan.ErrorOrRisky(blocks)
		if blocks {
			finding.Loss = "hosts may fail to join, or their Pods may be unreachable"
		}
		findings = append(findings, finding)
	}
	return findings
}

// ClosedRemedy is the remedy for failed connections.
const ClosedRemedy = "Allow these ports between the hosts in your security groups or firewalls, or set " +
	"internalAddresses to addresses at which the hosts reach each other"

// DescribeClosed names each port of the failed connections, with some of the hosts and one error.
func DescribeClosed(failed []Connection) string {
	var ports []string
	pairs := map[string][]string{}
	for _, r := range failed {
		port := component.Port{Protocol: r.Protocol, Number: int(r.At.Port())}.String()
		pair := r.From + " to " + r.To
		if pairs[port] == nil { // only the first failure of a port shows its error
			ports = append(ports, port)
			pair = fmt.Sprintf("%s (%s: %s)", pair, r.At.Addr(), r.Failure)
		}
		pairs[port] = append(pairs[port], pair)
	}

	return "required ports are unreachable: " + strings.Join(lists.Map(ports, func(port string) string {
		return port + " from " + words.Join(pairs[port], 3)
	}), "; ")
}
