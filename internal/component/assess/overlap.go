package assess

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const (
	// maxOverlapHosts is the number of hosts that get their own finding for one CIDR. More hosts share one finding.
	maxOverlapHosts = 5
	// maxOverlaps is the number of addresses, routes and name servers that a finding lists.
	maxOverlaps = 4
)

// clusterRange is a Pod CIDR or a Service CIDR.
type clusterRange struct {
	netip.Prefix
	pods bool
}

// overlap is an address, a route or a name server of a host that overlaps a clusterRange.
type overlap struct {
	text string
	// captures is the network whose traffic the host keeps from the cluster, if any.
	captures string
}

// Overlaps warns about the addresses, routes and name servers of hosts that overlap the Pod or Service CIDRs. The
// findings never block: a cluster can work with an overlap as long as no address is used twice.
func Overlaps(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	nodeAddresses := map[string]bool{}
	for _, h := range c.Hosts {
		for _, a := range h.InternalAddresses {
			nodeAddresses[a] = true
		}
	}

	var list []plan.Finding
	for i, cidr := range slices.Concat(c.Network.PodRanges, c.Network.ServiceRanges) {
		prefix, _ := netip.ParsePrefix(cidr) // the cluster file was validated
		r := clusterRange{Prefix: prefix, pods: i < len(c.Network.PodRanges)}
		var conflicts, covered []plan.Finding
		for _, h := range c.Hosts {
			inside, covering := r.overlappingNetworks(c, h, hosts[h.Name], nodeAddresses)
			inside = append(inside, r.overlappingNameServers(c, hosts[h.Name])...)
			if len(inside) > 0 {
				conflicts = append(conflicts, r.finding(h.Name, "overlaps", inside,
					"Traffic to these addresses can reach the wrong destination. Renumber or remove that network"))
			}
			if len(covering) > 0 {
				covered = append(covered, r.finding(h.Name, "is part of", covering,
					"This is harmless if your network uses no address in the CIDR. Otherwise, renumber those machines"))
			}
		}

		list = slices.Concat(list, groupOverlaps(conflicts), groupOverlaps(covered))
	}
	return list
}

// finding returns the finding about the addresses, routes and name servers of a host that overlap r. relation is the
// verb of its message, such as "overlaps".
func (r clusterRange) finding(host, relation string, items []overlap, remedy string) plan.Finding {
	name := "Service"
	field := "serviceRanges"
	if r.pods {
		name = "Pod"
		field = "podRanges"
	}

	var texts []string
	var captured condition.Condition // used only to join the captured networks in the format of Finding.Peer
	for _, o := range items {
		texts = append(texts, o.text)
		captured = captured.WithPeers(o.captures)
	}

	return plan.Finding{Reason: condition.NetworkOverlap, Host: host, Subject: r.String(), Peer: captured.Peer,
		Message: fmt.Sprintf("the %s CIDR %s %s %s", name, r.Prefix, relation,
			strings.Join(words.Truncate(texts, maxOverlaps), ", ")),
		Remedy: remedy + ", or change network." + field + " before you create the cluster"}
}

// overlappingNetworks describes a host's addresses and routes that overlap r. covering holds the routes that lead
// to a larger network through a gateway. They matter less, because the cluster's more specific routes and rules take
// precedence. inside holds all other overlaps, except the cluster's own addresses and routes.
func (r clusterRange) overlappingNetworks(c *cluster.Cluster, h v1alpha1.Host, f facts.Host,
	nodeAddresses map[string]bool) (inside, covering []overlap) {
	for _, network := range f.Networks {
		if !network.Prefix.Overlaps(r.Prefix) {
			continue
		}

		largerThanRange := network.Prefix.Bits() < r.Bits()
		switch {
		case !network.Route: // an address of an interface
			// A user's network plugin puts addresses from the CIDRs on virtual interfaces with unknown names.
			belongsToPlugin := c.Network.Plugin == v1alpha1.NoPlugin && !network.Physical && !largerThanRange &&
				!slices.Contains(h.InternalAddresses, network.Prefix.Addr().String())
			if !belongsToPlugin && !isDNSCache(c, f, network.Prefix.Addr()) {
				inside = append(inside,
					overlap{text: fmt.Sprintf("the address %s of interface %s", network.Prefix, network.Link),
						captures: network.Prefix.String()})
			}
		case !c.IsNode(h): // a route conflicts only on nodes, because other hosts lack the cluster's routes and rules
		case largerThanRange && (network.Gateway.IsValid() || network.Link == ""):
			covering = append(covering, overlap{text: describeRoute(network)})
		case largerThanRange || !r.leadsToCluster(c.Network, network, nodeAddresses):
			inside = append(inside, overlap{text: describeRoute(network), captures: network.Prefix.String()})
		}
	}
	return inside, covering
}

// leadsToCluster reports whether a route within r carries the cluster's own traffic.
func (r clusterRange) leadsToCluster(network v1alpha1.Network, n facts.Network, nodeAddresses map[string]bool) bool {
	switch {
	case network.Plugin == v1alpha1.NoPlugin, nodeAddresses[n.Gateway.String()]:
		return true
	case !r.pods: // a host without a default route needs a route to the Service CIDR
		return n.Prefix == r.Prefix
	}
	hostGateway := network.Plugin == v1alpha1.Flannel && network.Flannel.Backend == v1alpha1.HostGW
	return network.Plugin == v1alpha1.Routed || (hostGateway && n.Gateway.IsValid())
}

func describeRoute(n facts.Network) string {
	text := "the route to " + n.Prefix.String()
	if n.Gateway.IsValid() {
		text += " via " + n.Gateway.String()
	}
	if n.Link != "" {
		text += " on " + n.Link
	}
	return text
}

// overlappingNameServers describes a host's name servers within r, except the cluster's own.
func (r clusterRange) overlappingNameServers(c *cluster.Cluster, f facts.Host) []overlap {
	var list []overlap
	for _, server := range (facts.DNS{Servers: f.NameServers, Forwarders: f.DNS.Reachable()}).Reachable() {
		a, _ := netip.ParseAddr(server) // Reachable returns only valid addresses
		if r.Contains(a) && !isDNSCache(c, f, a) && !slices.Contains(c.ClusterDNS(), a.String()) {
			list = append(list, overlap{text: "the name server " + server})
		}
	}
	return list
}

func isDNSCache(c *cluster.Cluster, f facts.Host, a netip.Addr) bool {
	return a == c.DNSCacheAddress() ||
		slices.ContainsFunc(f.DNSCache, func(d facts.DNSCacheAddress) bool { return d.Address == a })
}

// groupOverlaps replaces the findings of many hosts with the first one, which then names the other hosts.
func groupOverlaps(list []plan.Finding) []plan.Finding {
	if len(list) <= maxOverlapHosts {
		return list
	}
	others := lists.Map(list[1:], func(f plan.Finding) string { return f.Host })
	list[0].Message += fmt.Sprintf("; it also overlaps the networks of %d other hosts (%s)", len(others),
		words.List(others, maxOverlapHosts))
	return list[:1]
}
