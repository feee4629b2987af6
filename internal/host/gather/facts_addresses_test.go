package gather

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestOnlyDockersBridgesCountAsContainerNetworks(t *testing.T) {
	for name, want := range map[string]bool{
		"br-3f2a9c01d4e7": true, "docker0": true, "cni0": true,
		"br0": false, "br-eth0": false, "br-eno1": false, "br-bond0.100": false, "br-ex": false, "br-face": false,
	} {
		if got := containerLinks.MatchString(name); got != want {
			t.Errorf("%s counts as a container network: %t; want %t", name, got, want)
		}
	}
}

func TestNamedAddressCountsOnAnyInterface(t *testing.T) {
	var links []netlink.Link
	var all []netlink.Addr
	for i, name := range []string{"docker0", "vxlan100", ipvsLink} {
		links = append(links, &netlink.Dummy{LinkAttrs: netlink.LinkAttrs{Index: i + 1, Name: name}})
		ip := &net.IPNet{IP: net.IPv4(10, 0, byte(i), 1), Mask: net.CIDRMask(24, 32)}
		all = append(all, netlink.Addr{LinkIndex: i + 1, IPNet: ip})
	}
	own := netip.MustParseAddr("192.0.2.1")
	gathered := facts.Host{Addresses: []netip.Addr{own}, ContainerInterfaces: containerInterfaces(links, all)}

	named := []string{"host.example.com", "10.0.1.1", "10.0.2.1"}
	f := gathered.WithAddresses(named)

	overlay := netip.MustParseAddr("10.0.1.1")
	if want := []netip.Addr{own, overlay}; !slices.Equal(f.Addresses, want) {
		t.Errorf("WithAddresses(%q) has the addresses %v; want %v", named, f.Addresses, want)
	}
	if link, _, _ := f.InterfaceOf(overlay); link != "vxlan100" {
		t.Errorf("InterfaceOf(%s) = %q; want vxlan100", overlay, link)
	}
}
