package hostprep

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// loadIPv6 returns an IPv6-only cluster, with more appended to its cluster file.
func loadIPv6(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: "cp[1-3]", address: "fd00::[11-13]", roles: [control-plane]}
- {name: w1, address: "fd00::21", roles: [worker]}
- {name: lb1, address: "fd00::31", roles: [loadbalancer]}
endpoint: {kind: keepalived, address: "fd00::10"}
network: {podRanges: ["fd01::/56"], serviceRanges: ["fd02::/112"]}
`+more))
	if err != nil {
		t.Fatal(err)
	}
	return &cluster.Cluster{Cluster: spec}
}

func TestAcceptRAPrecedesForwarding(t *testing.T) {
	const eth0, forwarding = "net.ipv6.conf.eth0/7.accept_ra=2", "net.ipv6.conf.all.forwarding=1"
	f := facts.Host{Autoconfigured: []facts.AutoconfiguredLink{{Name: "eth0.7"}}}
	for _, c := range []struct {
		name, host string
		cluster    *cluster.Cluster
		want       []string
	}{
		{"IPv4 cluster", "w1", load(t, ""), nil},
		{"node", "w1", loadIPv6(t, ""), []string{eth0, forwarding}},
		{"not a node", "lb1", loadIPv6(t, ""), nil},
		{"parameters from the cluster file", "w1", loadIPv6(t,
			"hostPreparation: {sysctls: {net.ipv6.conf.all.forwarding: 1, net.ipv6.conf.eth1.accept_ra: 2}}"),
			[]string{eth0, "net.ipv6.conf.eth1.accept_ra=2", forwarding}},
	} {
		var now, atBoot []string
		for _, r := range sysctls(c.cluster, *c.cluster.Host(c.host), f) {
			switch r := r.(type) {
			case kernel.Sysctl:
				now = append(now, r.Name+"="+r.Value)
			case kernel.SysctlFile:
				for _, p := range r.Parameters {
					atBoot = append(atBoot, p.Name+"="+p.Value)
				}
			}
		}

		for _, got := range [][]string{now, atBoot} {
			got = slices.DeleteFunc(got, func(s string) bool { return !strings.HasPrefix(s, "net.ipv6.conf.") })
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: got %q, want %q", c.name, got, c.want)
			}
		}
	}
}

func TestIPv6ForwardingOff(t *testing.T) {
	f := facts.Host{Identity: facts.Identity{Cluster: "c"}, KernelConfig: facts.KernelConfig{NoIPv6Forwarding: true}}
	c := loadIPv6(t, "")
	if got, off := ForwardingOff(c, *c.Host("w1"), f); !off || !strings.Contains(got.Message, ipv6Forwarding) {
		t.Errorf("IPv6 cluster: got %v, %t", got, off)
	}
	c = load(t, "")
	if got, off := ForwardingOff(c, *c.Host("w1"), f); off {
		t.Errorf("IPv4 cluster: got %v", got)
	}
}

func TestIPv6Findings(t *testing.T) {
	temporary := func(a string) func(*v1alpha1.Host, *facts.Host) {
		return func(_ *v1alpha1.Host, f *facts.Host) {
			f.Interfaces = []facts.Interface{{Name: "eth0",
				Addresses:   []netip.Prefix{netip.PrefixFrom(f.Addresses[0], 64)},
				IPv6Sources: facts.IPv6Sources{Temporary: []netip.Addr{netip.MustParseAddr(a)}}}}
		}
	}

	ifupdown := func(_ *v1alpha1.Host, f *facts.Host) {
		f.Autoconfigured = []facts.AutoconfiguredLink{{Name: "eth0", ResetBy: "/etc/network/interfaces:3"}}
	}
	for _, c := range []struct {
		name, host, want string
		change           func(*v1alpha1.Host, *facts.Host)
	}{
		{"etcd with a temporary address", "cp1", "temporary IPv6 address fd00::a on eth0", temporary("fd00::a")},
		{"global temporary address beside a unique local one", "cp1", "", temporary("2001:db8::a")},
		{"worker with a temporary address", "w1", "", temporary("fd00::a")},
		{"ifupdown on a node", "w1", "the stanza at /etc/network/interfaces:3", ifupdown},
		{"ifupdown on another host", "lb1", "", ifupdown},
		{"only IPv4 was detected", "w1", "no usable IPv6 address", func(h *v1alpha1.Host, f *facts.Host) {
			h.InternalAddresses = []string{"10.0.0.21"}
			*f = server("10.0.0.21")
		}},
	} {
		model := loadIPv6(t, "")
		h := model.Host(c.host)
		f := server(h.Address)
		c.change(h, &f)
		var got []string
		for _, p := range problems(component.Context{Cluster: model, Hosts: map[string]facts.Host{c.host: f},
			Bundle: bundle.NewSet(testBundle()), All: others()}) {
			if p.Blocks() {
				got = append(got, p.Message)
			}
		}

		if len(got) != min(1, len(c.want)) || (len(got) == 1 && !strings.Contains(got[0], c.want)) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
