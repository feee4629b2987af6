package network

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
)

func TestHostFindings(t *testing.T) {
	const dual, direct = "network: {" + both + "}\n", "network: {flannel: {directRouting: true}}\n"
	split := func(f *facts.Host) {
		all := f.Interfaces[1].Addresses
		f.Interfaces = []facts.Interface{{Name: "eth0", Addresses: all[:1]}, {Name: "eth1", Addresses: all[1:]}}
	}

	mtu := func(n int) func(*facts.Host) { return func(f *facts.Host) { f.Interfaces[1].MTU = n } }
	unrouted := func(f *facts.Host) { f.NoDefaultRoute.IPv4 = true }
	networkd := func(f *facts.Host) { f.Networkd = true }
	for _, c := range []struct {
		name, more, host string // only cp1 has joined
		change           func(*facts.Host)
		blocks           bool
		want             string
	}{
		{"two interfaces", dual, "w1", split, true, "10.0.0.21 is on eth0 and fd00::21 is on eth1"},
		{"two interfaces of a joined node", dual, "cp1", split, false, "on one interface"},
		{"two interfaces, IPv4 only", "", "w1", split, false, ""},
		{"smallest MTU", dual, "w1", mtu(1350), false, ""},
		{"MTU too small", dual, "w1", mtu(1349), true, "leaves 1279 bytes for Pods"},
		{"small MTU, IPv4 only", "", "w1", mtu(1280), false, ""},
		{"no default route", dual, "w1", unrouted, false, "no IPv4 default route"},
		{"no default route on a joined node", dual, "cp1", unrouted, false, ""},
		{"no default route, IPv4 only", "", "w1", unrouted, false, ""},
		{"no default route in an unused family", "network: {" + onlyIPv6 + "}\n", "w1", unrouted, false, ""},
		{"networkd with direct routing", direct, "cp1", networkd, false, "systemd-networkd, which runs on cp1:"},
		{"networkd without direct routing", "", "cp1", networkd, false, ""},
	} {
		in := input(t, c.more)
		f := in.Hosts[c.host]
		c.change(&f)
		in.Hosts[c.host] = f
		_, got := Steps(in)
		if c.want == "" && len(got) == 0 {
			continue
		}
		if c.want == "" || len(got) != 1 || got[0].Blocks() != c.blocks || !strings.Contains(got[0].Message, c.want) {
			t.Errorf("%s: got %+v; want %q, blocking: %t", c.name, got, c.want, c.blocks)
		}
	}
}

func TestFlannelRoutesStep(t *testing.T) {
	for more, want := range map[string][]string{
		"": nil, "network: {flannel: {directRouting: true}}\n": {"cp1 1", "w1 1"},
	} {
		in := input(t, more)
		for _, name := range []string{"cp1", "w1"} {
			in.Hosts[name] = facts.Host{Kubernetes: facts.Kubernetes{Joined: true, Flannel: true}}
		}
		var got []string
		for _, s := range flannelNodeSteps(in) {
			got = append(got, fmt.Sprint(s.Host, " ", s.Resources[0].(podnetwork.FlannelRoutes).Peers))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: hosts and their peers are %q; want %q", more, got, want)
		}
	}
}

func TestOffloadHint(t *testing.T) {
	for _, c := range []struct{ more, to, hypervisor, want string }{
		{"", "10.244.1.2", "vmware", "ethtool -K flannel.1 tx-checksum-ip-generic off"},
		{"", "fd00:1::2", "vmware", "ethtool -K flannel-v6.1 "},
		{"network: {plugin: calico}\n", "10.244.1.2", "vmware", "ethtool -K vxlan.calico "},
		{"", "10.244.1.2", "kvm", ""},
		{"network: {flannel: {backend: host-gw}}\n", "10.244.1.2", "vmware", ""},
	} {
		got := OffloadHint(input(t, c.more).Cluster, netip.MustParseAddr(c.to), facts.Host{},
			facts.Host{Virtualization: c.hypervisor})
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("OffloadHint(%q, %s) on %s = %q; want %q", c.more, c.to, c.hypervisor, got, c.want)
		}
	}
}
