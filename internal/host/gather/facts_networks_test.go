package gather

import (
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestNetworks(t *testing.T) {
	cidr := func(s string) *net.IPNet {
		n, err := netlink.ParseIPNet(s)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}

	links := []netlink.Link{&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1, Name: "eth0"}}}
	addresses := []netlink.Addr{{IPNet: cidr("10.0.0.5/24"), LinkIndex: 1}, {IPNet: cidr("fe80::1/64"), LinkIndex: 1}}
	for i, name := range []string{"lxcbr0", "cni0", "flannel.1", "vxlan-v6.calico", "kube-ipvs0", "tunl0"} {
		links = append(links, &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Index: i + 2, Name: name}})
		addresses = append(addresses, netlink.Addr{IPNet: cidr("10.244.0.1/24"), LinkIndex: i + 2})
	}

	gateway := net.ParseIP("10.0.0.1")
	routes := []netlink.Route{
		{Gw: gateway, LinkIndex: 1},
		{Dst: cidr("128.0.0.0/1"), Gw: gateway, LinkIndex: 1},
		{Dst: cidr("10.0.0.0/24"), LinkIndex: 1, Protocol: unix.RTPROT_KERNEL},
		{Dst: cidr("10.244.1.0/26"), Protocol: unix.RTPROT_BIRD},
		{Dst: cidr("10.244.2.0/26"), Protocol: felixProtocol},
		{Dst: cidr("10.244.3.0/24"), LinkIndex: 4},
		{Dst: cidr("fd00::/48"), LinkIndex: 1},
	}

	for i := range 5000 {
		routes = append(routes, netlink.Route{Dst: cidr(fmt.Sprintf("10.%d.%d.0/24", 128+i/256, i%256)), LinkIndex: 1})
	}

	routes = append(routes, netlink.Route{Dst: cidr("10.0.0.0/8"),
		MultiPath: []*netlink.NexthopInfo{{Gw: gateway, LinkIndex: 1}}})
	var got []string
	for _, n := range networks(links, addresses, routes) {
		got = append(got, fmt.Sprint(n))
	}

	want := []string{"{10.0.0.5/24 eth0 true false invalid IP}", "{10.244.0.1/24 lxcbr0 false false invalid IP}",
		"{fd00::/48 eth0 true true invalid IP}", "{10.0.0.0/8 eth0 true true 10.0.0.1}"}
	if len(got) != len(want)+maxSimilarNetworks || !slices.Equal(slices.Concat(got[:3], got[len(got)-1:]), want) {
		t.Errorf("networks() = %q; want %d networks, with %q as the first three and the last",
			got, len(want)+maxSimilarNetworks, want)
	}
}

func TestWithoutDefaultRoute(t *testing.T) {
	_, everywhere, _ := net.ParseCIDR("::/0")
	_, subnet, _ := net.ParseCIDR("fd00::/64")
	got := withoutDefaultRoute([]netlink.Route{{Family: unix.AF_INET, Type: unix.RTN_UNICAST},
		{Family: unix.AF_INET6, Type: unix.RTN_UNICAST, Dst: subnet},
		{Family: unix.AF_INET6, Type: unix.RTN_UNREACHABLE, Dst: everywhere}})
	if got.IPv4 || !got.IPv6 {
		t.Errorf("got %+v; want only IPv6", got)
	}
}
