package draft

import (
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// parseWithNetwork parses a file that must have no warnings, and a chart that provides the network.
func parseWithNetwork(t *testing.T, text string) *v1alpha1.Cluster {
	t.Helper()
	c, warnings, err := v1alpha1.ParseWithWarnings("cluster.yaml", []byte(text))
	if err != nil || len(warnings) > 0 || !c.Provided(v1alpha1.ProvidesNetwork) {
		t.Fatalf("ParseWithWarnings() = %v, %v; want no error or warning, and a chart that provides the network:\n%s",
			err, warnings, text)
	}
	return c
}

func TestNetworkChartsFitTheCluster(t *testing.T) {
	for _, c := range []struct{ network, worker, has, lacks string }{
		{"cilium", "192.0.2.21", "replicas: 1", "ipv"},
		{"cilium", "192.0.2.[21-22]", "replicas: 2", "kubeProxyReplacement"},
		{"cilium", "192.0.2.[21-220]", "chainingMode: portmap", "k8sServiceHost"},
		{"cilium", "2001:db8::21", "ipv4: {enabled: false}, ipv6: {enabled: true}", "kubeProxyReplacement"},
		{"calico-operator", "192.0.2.21", "cidr: 10.244.0.0/16", "V6"},
		{"calico-operator", "192.0.2.21", "encapsulation: VXLAN", "CrossSubnet"}, // clouds drop plain Pod packets
		{"calico-operator", "2001:db8::21", "fd00:10:244::/56", "V4"},
	} {
		in := Input{Name: "prod", Hosts: []Host{{Address: "192.0.2.11"}, {Address: c.worker}}}
		if strings.Contains(c.worker, ":") {
			in.Hosts[0].Address = "2001:db8::11"
		}
		if _, numbers, isRange := strings.Cut(c.worker, "["); isRange {
			in.Hosts[1].Name = "w[" + numbers
		}
		if err := in.SetNetwork(c.network); err != nil {
			t.Fatal(err)
		}

		text, err := File(in)
		if err != nil {
			t.Fatal(err)
		}
		values := InLine(parseWithNetwork(t, text).Charts[0].Values)
		if !strings.Contains(values, c.has) || strings.Contains(values, c.lacks) {
			t.Errorf("%+v: the values are %s", c, values)
		}
	}
}

func TestCommentsDoNotRepeatTheChartsSection(t *testing.T) {
	for _, full := range []bool{false, true} {
		in := Input{Name: "prod", Hosts: hosts(1), Examples: true, Full: full}
		if err := in.SetNetwork("cilium"); err != nil {
			t.Fatal(err)
		}
		text, err := File(in)
		if err != nil {
			t.Fatal(err)
		}
		parseWithNetwork(t, text)
		if n := len(regexp.MustCompile(`(?m)^#?charts:`).FindAllString(text, -1)); n != 1 {
			t.Errorf("charts occurs %d times:\n%s", n, text)
		}
	}
}

func TestPublicAddressesGetWireGuard(t *testing.T) {
	host := func(address, own string, wireGuard bool) Host {
		return Host{Address: address,
			Found: &facts.Host{Addresses: []netip.Addr{netip.MustParseAddr(own)}, WireGuard: wireGuard}}
	}
	public := host("203.0.113.1", "203.0.113.1", true)

	for _, c := range []struct {
		name   string
		hosts  []Host
		plugin v1alpha1.Plugin
		want   bool
	}{
		{"public", []Host{public, host("203.0.113.2", "203.0.113.2", true)}, "", true},
		{"by name", []Host{host("a.example.com", "203.0.113.2", true)}, "", true},
		{"private", []Host{host("10.0.0.1", "10.0.0.1", true)}, "", false},
		{"behind NAT", []Host{host("203.0.113.1", "10.0.0.1", true)}, "", false},
		{"one old kernel", []Host{public, host("203.0.113.2", "203.0.113.2", false)}, "", false},
		{"not inspected", []Host{public, {Address: "203.0.113.2"}}, "", false},
		{"Calico", []Host{public}, v1alpha1.Calico, false},
	} {
		text, err := File(Input{Name: "test", Hosts: c.hosts, Network: v1alpha1.Network{Plugin: c.plugin}})
		if got := strings.Contains(text, "backend: wireguard"); err != nil || got != c.want {
			t.Errorf("%s: WireGuard = %t, %v; want %t:\n%s", c.name, got, err, c.want, text)
		}
	}
}
