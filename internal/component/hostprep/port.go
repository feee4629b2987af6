package hostprep

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// openPorts are the ports, and the protocols without ports, that the firewall of a host has to let in. Host preparation
// comes before anything moves, so what nobody needs any more is closed by the next plan. The port of sshd stays as it
// is: we came in by it.
func openPorts(in component.Context, h v1alpha1.Host) (ports, protocols []string) {
	for _, p := range in.Ports(h) {
		switch rule := p.String(); {
		case !p.Open || slices.Contains(ports, rule) || slices.Contains(protocols, rule):
		case rule == p.Protocol:
			protocols = append(protocols, rule)
		default:
			ports = append(ports, rule)
		}
	}
	return ports, protocols
}

// podRanges are the addresses of Pods, on hosts that carry them: a firewall would stop what they send to each other and
// to the host.
func podRanges(c *cluster.Cluster, h v1alpha1.Host) []string {
	if !c.IsNode(h) {
		return nil
	}
	return c.Network.PodRanges
}

// firewalls are units of systemd.
var firewalls = []string{"firewalld.service", "ufw.service"}

// security is what becomes of SELinux and of firewalls. That a firewall is off is said whether it runs or not:
// otherwise it would be wanted again as soon as it does not.
func security(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	p := in.Cluster.HostPreparation
	var list []resource.Resource
	if p.SELinux == v1alpha1.Permissive && f.SELinux != "" {
		list = append(list, kernel.SELinux{Mode: "permissive"})
	}
	switch {
	case p.Firewall == v1alpha1.Disable:
		for _, unit := range firewalls {
			list = append(list, systemd.Unit{Name: unit})
		}
	case p.Firewall == v1alpha1.Open && f.Firewall != "":
		rules := kernel.FirewallPorts{Tool: f.Firewall, Sources: podRanges(in.Cluster, h)}
		rules.Ports, rules.Protocols = openPorts(in, h)
		list = append(list, rules)
		address, _ := netip.ParseAddr(cluster.NodeAddress(h))
		if name, _, found := f.InterfaceOf(address); found && f.Firewall == "firewalld" {
			// Besides the default zone, by which clients may come in on another interface.
			rules.Interface, rules.Sources = name, nil
			list = append(list, rules)
		}
	}
	// With a unit that loads rules of iptables, the policy DROP may be the user's wish.
	own := slices.ContainsFunc(f.OtherFirewalls, func(unit string) bool { return unit != "nftables.service" })
	if p.Firewall != v1alpha1.Leave && f.Firewall == "" && !own {
		for _, r := range podRanges(in.Cluster, h) {
			list = append(list, kernel.Forwarding{Range: r})
		}
	}
	return list
}
