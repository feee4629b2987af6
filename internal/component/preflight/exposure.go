package preflight

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// PublicPodNetwork warns about new nodes that would accept Pod traffic on a public address. It is silent once they have
// joined, because a firewall around the cluster cannot be detected, and the warning could never be resolved.
func PublicPodNetwork(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	port, _ := network.VXLANPort(c)
	var exposed, alternatives []string
	for _, h := range c.Nodes() {
		f := hosts[h.Name]
		if !IsNew(f) {
			continue
		}

		for _, node := range c.PodFamilyAddresses(h) {
			own := lists.Filter(f.Addresses, func(a netip.Addr) bool { return a.Is4() == node.Is4() })
			// VXLAN listens on all addresses of the family, and not only on the node address.
			open := func(a netip.Addr) bool { return isPublic(a) && (port != 0 || a == node) }
			if a, found := lists.Find(own, open); found {
				exposed = append(exposed, fmt.Sprintf("%s (%s)", h.Name, a))
			}
			if a, found := lists.Find(own, netip.Addr.IsPrivate); found && isPublic(node) {
				alternatives = append(alternatives, fmt.Sprintf("%s has %s", h.Name, a))
			}
		}
	}

	if len(exposed) == 0 {
		return nil
	}
	ports := "the network plugin's ports"
	if port != 0 {
		ports = fmt.Sprintf("%d/udp", port)
	}

	f := plan.Finding{Warning: true, Reason: condition.PodNetworkPublic,
		Message: "the Pod network will be open on public addresses: anyone who reaches " + ports + " on " +
			words.Join(exposed, 3) + " may be able to send packets to Pods",
		Remedy: "In a firewall around the cluster, allow " + ports + " only between the nodes"}
	if len(alternatives) > 0 {
		f.Remedy += ". To keep Pod traffic on a private network, also set internalAddresses: " +
			words.Join(alternatives, 3)
	}
	return []plan.Finding{f}
}

// isPublic reports whether an address is outside the ranges for private networks (RFC 1918, 4193, 6598 and 2544).
func isPublic(a netip.Addr) bool {
	internal := cluster.Prefixes([]string{"100.64.0.0/10", "198.18.0.0/15", "2001:2::/48"})
	return a.IsGlobalUnicast() && !a.IsPrivate() &&
		!slices.ContainsFunc(internal, func(p netip.Prefix) bool { return p.Contains(a) })
}
