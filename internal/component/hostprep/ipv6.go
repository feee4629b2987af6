package hostprep

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const ipv6Forwarding = "net.ipv6.conf.all.forwarding"

// forwardsIPv6 reports whether a host forwards the IPv6 packets of Pods.
func forwardsIPv6(c *cluster.Cluster, h v1alpha1.Host) bool { return c.PodsUseIPv6() && c.IsNode(h) }

// ipv6Parameters returns the kernel parameters of a node with IPv6 Pods. Only interfaces that depend on the kernel's
// processing of router advertisements get accept_ra=2. On other interfaces, that value would make the kernel compete
// with systemd-networkd or NetworkManager, or accept routes that the host ignores today.
func ipv6Parameters(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []parameter {
	if !forwardsIPv6(c, h) {
		return nil
	}
	var list []parameter
	for i, entries := range []string{"2048", "4096", "8192"} {
		list = append(list, parameter{name: fmt.Sprintf("net.ipv6.neigh.default.gc_thresh%d", i+1), value: entries,
			why: "The IPv6 neighbor table has room for many hosts and Pods.", harmless: onlyAtScale, limit: true})
	}

	for _, l := range f.Autoconfigured {
		list = append(list, parameter{name: l.AcceptRA(), value: "2",
			why: "This interface needs router advertisements, which a forwarding host ignores by default."})
	}
	return append(list, parameter{name: ipv6Forwarding, value: "1", why: "The host forwards the IPv6 packets of Pods."})
}

// forwardingLast moves IPv6 forwarding behind all other parameters, including those from the cluster file. Enabling it
// deletes the advertised routes of every interface whose accept_ra is not 2 yet (rt6_purge_dflt_routers in
// net/ipv6/route.c). A reset works in reverse order, and therefore disables forwarding before it restores accept_ra.
func forwardingLast(list []parameter) []parameter {
	i := slices.IndexFunc(list, func(q parameter) bool { return q.name == ipv6Forwarding })
	if i < 0 {
		return list
	}
	return slices.Concat(list[:i], list[i+1:], list[i:i+1])
}

// checkAcceptRA reports the interfaces on which ifupdown would undo accept_ra=2 at the next boot. It blocks only new
// hosts, so that existing nodes can still be repaired.
func checkAcceptRA(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	var list []plan.Finding
	for _, l := range f.Autoconfigured {
		if l.ResetBy != "" && forwardsIPv6(c, h) {
			list = append(list, plan.Finding{Severity: plan.ErrorIf(f.Identity.Cluster == ""),
				Message: fmt.Sprintf("the host would have no IPv6 default route after a reboot: the stanza at %s "+
					"sets accept_ra to 1 on %s, so router advertisements are ignored while forwarding is on",
					l.ResetBy, l.Name),
				Remedy: "Set \"accept_ra 2\" in that stanza"})
		}
	}
	return list
}

// checkFamilies blocks a node or control plane host that has no internal address in an IP family of the Pod CIDRs.
// Validation of the cluster file cannot check addresses that are detected on the host.
func checkFamilies(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if len(h.InternalAddresses) == 0 || (!c.IsNode(h) && !slices.Contains(h.Roles, v1alpha1.ControlPlane)) {
		return nil
	}
	var has4, has6 bool
	for _, s := range h.InternalAddresses {
		a, _ := netip.ParseAddr(s) // the addresses were validated or detected
		has4 = has4 || a.Unmap().Is4()
		has6 = has6 || a.Unmap().Is6()
	}

	var missing string
	switch {
	case c.PodsUseIPv6() && !has6:
		missing = "IPv6"
	case c.PodsUseIPv4() && !has4:
		missing = "IPv4"
	default:
		return nil
	}

	remedy := "Give the host such an address"
	if f.Identity.Cluster == "" { // a new host
		remedy += ". For a new cluster, you can instead set network.podRanges and network.serviceRanges to the IP " +
			"families of the hosts"
	}
	return []plan.Finding{{Severity: plan.Error, Remedy: remedy, Message: fmt.Sprintf(
		"the host has no usable %s address, which network.podRanges requires; it has %s", missing, f.AddressList())}}
}

// checkPrivacyAddresses reports an etcd host that connects to its peers from a temporary IPv6 address. etcd rejects a
// peer whose certificate lacks its source address. Its feature gate SetMemberLocalAddr is no remedy, because it joins
// the address and the port without brackets (NewTransport in client/pkg/transport of etcd v3.7).
func checkPrivacyAddresses(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	nodeAddress, _ := netip.ParseAddr(cluster.NodeAddress(h))
	hasPeers := func(e cluster.EtcdCluster) bool { return len(e.Hosts) > 1 && e.HasHost(h.Name) }
	if !nodeAddress.Is6() || !c.HasAnyMember(h) || !slices.ContainsFunc(c.EtcdClusters(), hasPeers) {
		return nil
	}

	link := f.InterfaceWith(nodeAddress)
	for _, a := range link.IPv6Sources.Temporary {
		// The kernel first prefers a unique local source for a unique local peer, and a global one for a global peer.
		if a.IsPrivate() == nodeAddress.IsPrivate() {
			isNewHost := f.Identity.Cluster == ""
			return []plan.Finding{{Severity: plan.ErrorIf(isNewHost),
				Message: fmt.Sprintf("other etcd members will reject this host: it connects from the temporary IPv6 "+
					"address %s on %s, which its peer certificate does not cover", a, link.Name),
				Remedy: "Disable IPv6 privacy extensions on that interface: IPv6PrivacyExtensions=no for " +
					"systemd-networkd, ipv6.ip6-privacy 0 for NetworkManager, or the kernel parameter use_tempaddr=0"}}
		}
	}
	return nil
}
