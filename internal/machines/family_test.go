package machines

import (
	"fmt"
	"net/netip"
	"testing"
)

func TestIPv6Addresses(t *testing.T) {
	for n, want := range map[subnet]string{
		0:   "fd6b:198:18::/64 fd6b:198:18::1 fd6b:198:18::11 fd6b:198:18::110 fd6b:198:18:f000::254",
		511: "fd6b:198:19:255::/64 fd6b:198:19:255::1 fd6b:198:19:255::11 fd6b:198:19:255::110 fd6b:198:19:f255::254",
	} {
		got := fmt.Sprint(n.machinesIPv6(), n.gatewayIPv6(), n.machineIPv6(0), n.machineIPv6(maxMachines-1),
			n.hostAddrIPv6())
		if got != want {
			t.Errorf("subnet %d: %s, want %s", n, got, want)
		}
	}

	used := map[netip.Prefix]bool{}
	for n := range subnet(subnets) {
		for _, p := range []netip.Prefix{n.machinesIPv6(), netip.PrefixFrom(n.hostAddrIPv6(), 64).Masked()} {
			if used[p] {
				t.Errorf("subnet %d: %s is used twice", n, p)
			}
			used[p] = true
		}
	}
}

func TestNetworkUnit(t *testing.T) {
	const ipv4 = "Address=198.18.5.12/25\nGateway=198.18.5.1\n"
	const ipv6 = "Address=fd6b:198:18:5::12/64\nGateway=fd6b:198:18:5::1\n"
	for family, addresses := range map[IPFamily]string{"": ipv4, DualStack: ipv4 + ipv6, IPv6: ipv6} {
		want := "[Match]\nName=eth0\n\n[Network]\n" + addresses + "LLDP=no\nIPv6AcceptRA=no\n"
		if got := (network{Subnet: 5, Family: family}).unit(1); got != want {
			t.Errorf("family %q:\n%s\nwant:\n%s", family, got, want)
		}
	}
}
