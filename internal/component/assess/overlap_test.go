package assess

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestOverlaps(t *testing.T) {
	address := func(prefix string, physical bool) facts.Host {
		return facts.Host{Networks: []facts.Network{{Prefix: netip.MustParsePrefix(prefix), Link: "x",
			Physical: physical}}}
	}
	route := func(prefix, gateway string) facts.Host {
		via, _ := netip.ParseAddr(gateway)
		return facts.Host{Networks: []facts.Network{{Prefix: netip.MustParsePrefix(prefix), Link: "x", Route: true,
			Gateway: via}}}
	}

	const pods, services = "the Pod CIDR 10.244.0.0/16 ", "the Service CIDR 10.96.0.0/16 "
	const flannel, none, routed = v1alpha1.Flannel, v1alpha1.NoPlugin, v1alpha1.Routed
	for _, c := range []struct {
		plugin v1alpha1.Plugin
		host   facts.Host
		want   string
	}{
		{flannel, address("10.0.0.21/24", true), ""},
		{flannel, address("10.244.7.1/24", false), pods + "overlaps the address 10.244.7.1/24 of interface x"},
		{flannel, address("10.97.0.1/12", true), services + "overlaps the address 10.97.0.1/12 of interface x"},
		{flannel, address("fd00:244::1/64", true),
			"the Pod CIDR fd00:244::/56 overlaps the address fd00:244::1/64 of interface x"},
		{none, address("10.244.7.1/24", false), ""},
		{none, address("10.244.7.1/24", true), pods + "overlaps the address 10.244.7.1/24 of interface x"},
		{flannel, route("10.244.7.0/24", "10.0.0.1"), pods + "overlaps the route to 10.244.7.0/24 via 10.0.0.1 on x"},
		{flannel, route("10.244.7.0/24", "10.0.0.22"), ""}, // through another node
		{routed, route("10.244.0.0/16", "10.0.0.1"), ""},
		{none, route("10.244.7.0/24", ""), ""},
		{flannel, route("10.128.0.0/9", "10.0.0.1"), pods + "is part of the route to 10.128.0.0/9 via 10.0.0.1 on x"},
		{flannel, route("10.96.0.0/16", ""), ""},
		{routed, route("10.96.5.0/24", ""), services + "overlaps the route to 10.96.5.0/24 on x"},
		{flannel, facts.Host{NameServers: []string{"10.96.0.10"}}, ""},
		{flannel, facts.Host{NameServers: []string{"10.96.0.2"}, DNS: facts.DNS{Servers: []string{"10.96.0.2"}}},
			services + "overlaps the name server 10.96.0.2"},
		{none, facts.Host{DNS: facts.DNS{Forwarders: []string{"10.244.0.2"}}},
			pods + "overlaps the name server 10.244.0.2"},
	} {
		cluster := clustertest.Addressed(t, "")
		cluster.Network.Plugin = c.plugin
		cluster.Network.ServiceRanges = []string{"10.96.0.0/16"}
		cluster.Network.PodRanges = []string{"10.244.0.0/16", "fd00:244::/56"}
		got := ""
		for _, f := range Overlaps(cluster, map[string]facts.Host{"w1": c.host}) {
			got += f.Message
			if f.Blocks() || f.Host != "w1" || f.Remedy == "" {
				t.Errorf("%+v is not a warning about w1", f)
			}
		}

		if got != c.want {
			t.Errorf("with plugin %s and %v: got %q, want %q", c.plugin, c.host.Networks, got, c.want)
		}
	}
}

func TestOverlapsOfManyHosts(t *testing.T) {
	c := clustertest.Addressed(t, "")
	hosts := map[string]facts.Host{}
	for i := range 5000 {
		name := fmt.Sprint("n", i)
		c.Hosts = append(c.Hosts, v1alpha1.Host{Name: name, Roles: []v1alpha1.Role{v1alpha1.Worker}})
		a := netip.AddrFrom4([4]byte{10, 244, byte(i >> 8), byte(i)})
		hosts[name] = facts.Host{Networks: []facts.Network{{Prefix: netip.PrefixFrom(a, 16), Link: "eth1"}}}
	}
	if got := Overlaps(c, hosts); len(got) != 1 ||
		!strings.HasSuffix(got[0].Message, "4999 other hosts (n1, n2, n3, n4, n5, 4994 more)") {
		t.Errorf("got %d findings, starting with %+v", len(got), got[:min(1, len(got))])
	}
}
