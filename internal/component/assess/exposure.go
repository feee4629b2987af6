package assess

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
// joined, because a firewall around the cluster cannot be detected, and the warning could never be resolved. It does
// not block, because the network plugin may filter that traffic itself.
func PublicPodNetwork(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	if network.FiltersVXLAN(c) || c.EncryptsPodTraffic() { // see UnfilteredPodNetwork; WireGuard accepts only nodes
		return nil
	}

	port, _ := network.TunnelPort(c)
	usesVXLAN := port != 0
	var exposed, privateAddresses []string
	for _, h := range c.Nodes() {
		f := hosts[h.Name]
		if !IsNew(f) {
			continue
		}

		for _, nodeAddress := range c.PodFamilyAddresses(h) {
			sameFamily := lists.Filter(f.Addresses, func(a netip.Addr) bool { return a.Is4() == nodeAddress.Is4() })
			// VXLAN listens on all addresses of the family, and not only on the node address.
			isExposed := func(a netip.Addr) bool { return facts.IsPublic(a) && (usesVXLAN || a == nodeAddress) }
			if a, found := lists.Find(sameFamily, isExposed); found {
				exposed = append(exposed, fmt.Sprintf("%s (%s)", h.Name, a))
			}
			if a, found := lists.Find(sameFamily, netip.Addr.IsPrivate); found && facts.IsPublic(nodeAddress) {
				privateAddresses = append(privateAddresses, fmt.Sprintf("%s has %s", h.Name, a))
			}
		}
	}

	if len(exposed) == 0 {
		return nil
	}
	ports := "the network plugin's ports"
	if usesVXLAN {
		ports = fmt.Sprintf("%d/udp", port)
	}

	warning := plan.Finding{Severity: plan.Risky, Reason: condition.PodNetworkPublic,
		Message: "the Pod network will be open on public addresses: anyone who reaches " + ports + " on " +
			words.Join(exposed, 3) + " may be able to send packets to Pods",
		Remedy: "In a firewall around the cluster, allow " + ports + " only between the nodes"}
	if len(privateAddresses) > 0 {
		warning.Remedy += ". To keep Pod traffic on a private network, also set internalAddresses: " +
			words.Join(privateAddresses, 3)
	}
	return []plan.Finding{warning}
}

// UnfilteredPodNetwork refuses each new node that has a public address and cannot load the VXLAN filter. flannel
// accepts VXLAN packets from any sender, on all addresses of the Pod network's IP families.
func UnfilteredPodNetwork(c *cluster.Cluster, hosts map[string]facts.Host) (list []plan.Finding) {
	if !network.FiltersVXLAN(c) {
		return nil
	}

	port, _ := network.TunnelPort(c)
	for _, h := range c.Nodes() {
		f := hosts[h.Name]
		address, isExposed := lists.Find(f.Addresses, func(a netip.Addr) bool {
			sameFamily := func(nodeAddress netip.Addr) bool { return a.Is4() == nodeAddress.Is4() }
			return facts.IsPublic(a) && slices.ContainsFunc(c.PodFamilyAddresses(h), sameFamily)
		})
		if !IsNew(f) || !f.NoNftables || !isExposed {
			continue
		}

		list = append(list, plan.Finding{Host: h.Name, Severity: plan.Error, Reason: condition.PodNetworkPublic,
			Message: fmt.Sprintf("the Pod network would be open on the public address %s, because the kernel lacks "+
				"nf_tables for the VXLAN filter", address),
			Remedy: "Install the modules for the running kernel",
			Loss: fmt.Sprintf("unless a firewall around the cluster closes %d/udp, anyone can send packets to Pods",
				port)})
	}
	return list
}
