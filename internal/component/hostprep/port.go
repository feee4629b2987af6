package hostprep

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// openPorts returns the ports, and the protocols without ports, that a host's firewall must allow. Host preparation
// runs before any service moves, so a port that is no longer needed is closed only by the next apply. The SSH port is
// left alone, because it evidently works already.
func openPorts(in component.Context, h v1alpha1.Host) (ports, protocols []string) {
	for _, p := range in.All.Ports(in, h) {
		switch rule := p.String(); {
		case !p.Open || slices.Contains(ports, rule) || slices.Contains(protocols, rule):
			// The port needs no rule, or already has one.
		case rule == p.Protocol: // no port number, as with VRRP
			protocols = append(protocols, rule)
		default:
			ports = append(ports, rule)
		}
	}
	return ports, protocols
}

// podRanges returns the Pod CIDRs if h is a node. A firewall would otherwise block traffic between Pods and from Pods
// to the host.
func podRanges(c *cluster.Cluster, h v1alpha1.Host) []string {
	if !c.IsNode(h) {
		return nil
	}
	return c.Network.PodRanges
}

// firewalls are the systemd units of the supported firewalls.
var firewalls = []string{"firewalld.service", "ufw.service"}

// firewallRules returns the resources that open ports or stop the firewall. With firewall: disable, the units are
// declared as stopped even if they are not running. Otherwise the next run would drop the resource and restore the
// firewall.
func firewallRules(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	p := in.Cluster.PreparationOf(h)
	var list []resource.Resource
	switch {
	case p.Firewall == v1alpha1.Disable:
		for _, unit := range firewalls {
			list = append(list, systemd.Unit{Name: unit, Active: false, Enabled: false})
		}
	case p.Firewall == v1alpha1.Open && f.Firewall != "":
		rules := firewall.Ports{Tool: f.Firewall, Sources: podRanges(in.Cluster, h)}
		rules.Ports, rules.Protocols = openPorts(in, h)
		vip, _ := netip.ParseAddr(in.Cluster.Endpoint.Address)
		rules.VRRPOverIPv6 = in.Cluster.HoldsVIP(h) && vip.Unmap().Is6()
		list = append(list, rules)

		address, _ := netip.ParseAddr(cluster.NodeAddress(h))
		if name, _, found := f.InterfaceOf(address); found && f.Firewall == "firewalld" {
			// Open the node interface's zone in addition to the default zone, through which clients may connect on
			// another interface.
			zoneRules := rules
			zoneRules.Interface = name
			zoneRules.Sources = nil // the first resource already trusts the Pod CIDRs
			list = append(list, zoneRules)
		}
	}
	return list
}

// forwarding returns the resources that let a host forward Pod traffic: through firewalld or, on a host without a
// supported firewall, past a FORWARD policy of DROP such as the one that Docker leaves.
func forwarding(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	p := in.Cluster.PreparationOf(h)
	var list []resource.Resource
	if p.Firewall == v1alpha1.Open && f.Firewall == "firewalld" && in.Cluster.IsNode(h) &&
		!in.Cluster.TunnelsAllPodTraffic() { // tunnelled traffic comes from a Pod CIDR, which firewalld trusts
		list = firewall.FirewalldForwarding(in.Cluster.Network.PodRanges)
	}

	// If a unit loads iptables rules, a DROP policy may be intentional. Every unit in OtherFirewalls counts as such a
	// unit, except nftables.service.
	loadsIPTablesRules := slices.ContainsFunc(f.OtherFirewalls,
		func(unit string) bool { return unit != "nftables.service" })
	if p.Firewall != v1alpha1.Leave && f.Firewall == "" && !loadsIPTablesRules {
		for _, r := range podRanges(in.Cluster, h) {
			list = append(list, firewall.Forwarding{Range: r})
		}
	}
	return list
}
