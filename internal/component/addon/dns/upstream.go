package dns

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// maxUpstreams is the maximum number of servers that the forward plugin accepts.
const maxUpstreams = 15

// inherited is the file that lists the name servers of the node inside a CoreDNS Pod.
const inherited = "/etc/resolv.conf"

// upstream returns the argument of the forward plugin, that is, the servers that resolve names outside the cluster.
// These are the name servers in the cluster file, or else the resolv.conf that the Pod inherits from its node.
//
// CoreDNS v1.14 exits if the inherited file lists no servers or only loopback addresses. If any node has such a file,
// upstream returns the server list that is most common among the other nodes or, failing that, among the upstreams of
// the nodes' loopback resolvers. It returns "" if no server is known.
//
// Among equally suitable nodes, control plane nodes take precedence, because a worker could advertise a server that it
// controls. Lists are never merged, because a public server would return NXDOMAIN for the site's internal names.
func upstream(in component.Context) (string, []plan.Finding) {
	if servers := in.Cluster.Addons.CoreDNS.Upstream; len(servers) > 0 {
		return strings.Join(servers, " "), nil
	}

	allCanInherit := true
	hasLoopbackResolver := false
	type class struct {
		canInherit bool // CoreDNS can use the node's resolv.conf
		trusted    bool // the node runs the control plane or etcd
	}
	votesByClass := map[class]map[string]int{} // number of nodes per server list
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		f := in.Hosts[h.Name]
		canInherit := len(f.DNS.Servers) > 0 && !f.DNS.Loops()
		// The content of a custom resolvConf is unknown. Assume that it works if /etc/resolv.conf lists any server.
		if in.Cluster.KubeletOf(h).Config["resolvConf"] != nil {
			canInherit = len(f.NameServers) > 0
		}
		allCanInherit = allCanInherit && canInherit
		hasLoopbackResolver = hasLoopbackResolver || f.DNS.Loops()

		if servers := f.DNS.Reachable(); len(servers) > 0 {
			kind := class{canInherit: canInherit, trusted: in.Cluster.RunsStaticPods(h)}
			if votesByClass[kind] == nil {
				votesByClass[kind] = map[string]int{}
			}
			serverList := strings.Join(servers[:min(len(servers), maxUpstreams)], " ")
			votesByClass[kind][serverList]++
		}
	}

	if allCanInherit {
		return inherited, nil
	}

	// Only the most preferred class of nodes that knows any servers votes.
	byPreference := []class{
		{canInherit: true, trusted: true},
		{canInherit: true, trusted: false},
		{canInherit: false, trusted: true},
		{canInherit: false, trusted: false},
	}
	var votes map[string]int
	for _, kind := range byPreference {
		votes = votesByClass[kind]
		if len(votes) > 0 {
			break
		}
	}

	if len(votes) == 0 {
		finding := plan.Finding{Message: "Pods can resolve only cluster-internal names: no host has a name server " +
			"that Pods can reach, and addons.coreDNS.upstream is not set", Standing: plan.StandingNew}
		if hasLoopbackResolver { // the hosts resolve external names, so users expect Pods to do the same
			finding.Remedy = "List name servers with non-loopback addresses in addons.coreDNS.upstream"
		}
		return "", []plan.Finding{finding}
	}
	byVotes := func(a, b string) int { return votes[a] - votes[b] }
	return slices.MaxFunc(slices.Sorted(maps.Keys(votes)), byVotes), nil // sorting breaks ties the same way every time
}

// checkUpstreamFamily warns if Pods have only IPv6 addresses, and none of the upstream name servers has one. upstream
// is the argument of the forward plugin: a list of servers, or the path of the resolv.conf that Pods inherit.
func checkUpstreamFamily(in component.Context, upstream string) []plan.Finding {
	if in.Cluster.PodsUseIPv4() {
		return nil
	}

	servers := strings.Fields(upstream)
	if upstream == inherited {
		servers = nil
		for _, h := range in.Reachable(in.Cluster.Nodes()) {
			if in.Cluster.KubeletOf(h).Config["resolvConf"] != nil { // the content of the user's file is unknown
				return nil
			}
			servers = append(servers, in.Hosts[h.Name].DNS.Reachable()...)
		}
	}

	mayBeIPv6 := func(server string) bool {
		a, err := netip.ParseAddr(server)
		return err != nil || a.Is6() // the family of anything but a plain IP address is unknown
	}
	if len(servers) == 0 || slices.ContainsFunc(servers, mayBeIPv6) {
		return nil
	}
	return []plan.Finding{{Message: "Pods can resolve only cluster-internal names: they have only IPv6 addresses, " +
		"and the name servers have only IPv4 addresses",
		Remedy: "List name servers with IPv6 addresses in addons.coreDNS.upstream", Standing: plan.StandingNew}}
}
