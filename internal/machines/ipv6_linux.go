package machines

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// IPv6 is isolated like IPv4: the set's namespace has routes only to its machines and to the container host. IPv6 has
// no rp_filter parameter, so nftables rules check source addresses. Router advertisements are link-local and never
// forwarded; in addition, neither the gateway nor the container host accepts them on the set's links.

// gatewayLinkLocal is the gateway's link-local address, both on the bridge and on the link to the container host.
const gatewayLinkLocal = "fe80::1/64"

// connectIPv6 adds IPv6 addresses and routes to the links of the set's network.
func (s *Set) connectIPv6(n subnet, ns netns.NsHandle) error {
	// Load the rules that check source addresses before setUpGatewayIPv6 turns on forwarding.
	if err := s.loadRules(sourceRules(n)); err != nil {
		return err
	}
	if err := inNetns(ns, func() error { return setUpGatewayIPv6(n) }); err != nil {
		return err
	}

	// On the container host, route the machines' addresses through the gateway.
	link, err := addIPv6(n.hostLink(), netip.PrefixFrom(n.hostAddrIPv6(), 128))
	if err != nil {
		return err
	}
	return netlink.RouteReplace(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: ipNet(n.machinesIPv6()),
		Gw: netip.MustParsePrefix(gatewayLinkLocal).Addr().AsSlice(), Src: n.hostAddrIPv6().AsSlice()})
}

// sourceRules returns the nftables ruleset that drops forged source addresses between the machines and the container
// host. It matches only the link to that host, because br_netfilter also passes bridged Pod traffic through this hook.
func sourceRules(n subnet) string {
	return fmt.Sprintf(`table ip6 sources
delete table ip6 sources
table ip6 sources {
	chain forward {
		type filter hook forward priority filter;
		oifname %[1]q ip6 saddr != %[2]s drop
		iifname %[1]q ip6 saddr != %[3]s drop
	}
}
`, wireName, n.machinesIPv6(), n.hostAddrIPv6())
}

// setUpGatewayIPv6 configures the current network namespace as the set's IPv6 router.
func setUpGatewayIPv6(n subnet) error {
	linkLocal := netip.MustParsePrefix(gatewayLinkLocal)
	gateway := netip.PrefixFrom(n.gatewayIPv6(), n.machinesIPv6().Bits())
	if _, err := addIPv6(switchName, linkLocal, gateway); err != nil {
		return err
	}

	// Route the container host's address over the veth link that leads to it.
	wire, err := addIPv6(wireName, linkLocal)
	if err != nil {
		return err
	}
	if err := netlink.RouteReplace(&netlink.Route{LinkIndex: wire.Attrs().Index,
		Dst: ipNet(netip.PrefixFrom(n.hostAddrIPv6(), 128))}); err != nil {
		return err
	}

	// The first neighbor solicitation reaches a booting machine before it can reply, so retransmit quickly.
	if err := setIPv6Sysctl("neigh/"+switchName+"/retrans_time_ms", "50"); err != nil {
		return err
	}
	return setIPv6Sysctl("conf/all/forwarding", "1")
}

// addIPv6 turns on IPv6 on a link and adds addresses that are usable immediately. The link learns no routes from its
// neighbors.
func addIPv6(name string, addresses ...netip.Prefix) (netlink.Link, error) {
	for _, parameter := range []string{"accept_ra", "accept_redirects", "accept_dad", "disable_ipv6"} {
		if err := setIPv6Sysctl("conf/"+name+"/"+parameter, "0"); err != nil {
			return nil, err
		}
	}

	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, err
	}

	for _, a := range addresses {
		if err := netlink.AddrReplace(link, &netlink.Addr{IPNet: ipNet(a), Flags: unix.IFA_F_NODAD}); err != nil {
			return nil, fmt.Errorf("adding %s to %s: %w", a, name, err)
		}
	}
	return link, nil
}

// setIPv6Sysctl sets a parameter below net.ipv6 in the current network namespace.
func setIPv6Sysctl(name, value string) error {
	return os.WriteFile(filepath.Join("/proc/sys/net/ipv6", name), []byte(value), 0o644)
}

// checkIPFamily returns an error unless the IP family is empty, or valid and supported by the kernel.
func checkIPFamily(family IPFamily) error {
	switch family {
	case "", IPv4:
		return nil
	case DualStack, IPv6:
		if _, err := os.Stat("/proc/sys/net/ipv6"); err != nil {
			return fmt.Errorf("IP family %s needs IPv6 in this computer's kernel: %w; boot without ipv6.disable=1, "+
				"or use --ip-family ipv4", family, err)
		}
		return nil
	}
	return invalid("invalid IP family %q: expected ipv4, dual or ipv6", family)
}
