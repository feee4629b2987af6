package draft

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// inspectedHost returns a host with gathered facts. If address is an IP address, it is also the host's first address.
func inspectedHost(address, hostname string, change func(*facts.Host)) Host {
	f := &facts.Host{Hostname: hostname, OS: facts.OS{Name: "Debian GNU/Linux 12 (bookworm)"}, Kernel: "6.1.0-18-amd64",
		Arch: "amd64", CPUs: 4, Memory: 16 << 30}
	if a, err := netip.ParseAddr(address); err == nil {
		f.Addresses = []netip.Addr{a}
	}
	if change != nil {
		change(f)
	}
	return Host{Address: address, Found: f}
}

func addressed(list ...string) func(*facts.Host) {
	return func(f *facts.Host) {
		f.Addresses = nil
		for _, a := range list {
			f.Addresses = append(f.Addresses, netip.MustParseAddr(a))
		}
	}
}

func small(f *facts.Host) { f.CPUs, f.Memory = 1, 1<<30 }

func TestLookedAt(t *testing.T) {
	name := func(n string, h Host) Host { h.Name = n; return h }
	for golden, hosts := range map[string][]Host{
		"looked-well": {inspectedHost("10.0.0.11", "alpha", nil), inspectedHost("10.0.0.12", "Beta.example.com",
			addressed("10.0.0.12", "fd00::12", "172.17.0.1")), inspectedHost("10.0.0.13", "gamma", nil),
			inspectedHost("10.0.0.21", "delta", nil)},
		"looked-odd": {
			inspectedHost("10.0.0.11", "debian", small),
			inspectedHost("203.0.113.12", "debian", addressed("192.168.7.12", "fd00::12")),
			inspectedHost("node3.example.com", "localhost.localdomain",
				addressed("fd00::13", "10.0.0.13", "10.9.0.13")),
			{Address: "10.0.0.14", Unreachable: "10.0.0.14:22: no route to host.\nIs it on?"},
			inspectedHost("10.0.0.15", "w2", func(f *facts.Host) {
				f.Identity = facts.Identity{Cluster: "2c4e", ClusterName: "old"}
			}),
			inspectedHost("10.0.0.16", "a_b", func(f *facts.Host) {
				f.Carries = []string{"docker.service", "kubelet.service"}
				f.OS.Name = "My Linux\nname: other # \x1b[31m"
			}),
			inspectedHost("node7.example.com", "seven", addressed("10.0.0.17")),
		},
		"looked-named": {name("cp", inspectedHost("10.0.0.11", "alpha", small)), inspectedHost("10.0.0.12", "cp", nil),
			inspectedHost("10.0.0.13", "alpha", nil), inspectedHost("10.0.0.21", "w1", small), {Address: "10.0.0.22"}},
		"looked-routed": {inspectedHost("203.0.113.11", "", addressed("10.0.2.15")),
			inspectedHost("203.0.113.12", "", addressed("10.0.2.15")),
			inspectedHost("203.0.113.13", "", addressed("fd00::13"))},
	} {
		t.Run(golden, func(t *testing.T) { sameFile(t, golden, Input{Name: "prod", Hosts: hosts}) })
	}
}

// Duplicate or invalid host names of machines do not produce an invalid file.
func TestNamed(t *testing.T) {
	for _, c := range []struct{ hostnames, want string }{
		{"a b c", "a b c"},
		{"a a c", "cp1 cp2 c"},
		{"w1 localhost c localhost", "w1 cp2 c w2"}, // w1 is taken
		{"cp2 - - -", "cp2 cp3 cp4 w1"},
		{"a_b UPPER " + strings.Repeat("x", 64), "cp1 upper cp3"},
	} {
		var hosts []Host
		for i, hostname := range strings.Fields(c.hostnames) {
			hosts = append(hosts, inspectedHost("10.0.0.1"+string(rune('0'+i)), hostname, nil))
		}
		assignNames(hosts, 3)
		var got []string
		for _, h := range hosts {
			got = append(got, h.Name)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("host names %s resulted in %v; want %s", c.hostnames, got, c.want)
		}
	}
}

// Hosts keep their order, except that hosts that are too small move to the end.
func TestArranged(t *testing.T) {
	list := []Host{inspectedHost("10.0.0.11", "a", small), {Address: "10.0.0.12", Unreachable: "no route to host"},
		inspectedHost("10.0.0.13", "c", nil), inspectedHost("10.0.0.14", "d", small),
		inspectedHost("10.0.0.15", "e", nil)}
	order := func(list []Host) (s string) {
		for _, h := range list {
			s += h.Address[len(h.Address)-1:]
		}
		return s
	}
	if got := order(orderHosts(list)); got != "23514" {
		t.Errorf("hosts are in the order %s", got)
	}

	list[4].Name = "worker"
	if got := order(orderHosts(list)); got != "12345" {
		t.Errorf("explicitly named hosts were reordered to %s", got)
	}
}

// Inspecting hosts affects only their names, order and internal addresses in the generated file.
func TestLookingChangesNothingElse(t *testing.T) {
	var looked []Host
	for _, h := range hosts(5) {
		looked = append(looked, inspectedHost(h.Address, "", nil))
	}

	parse := func(in Input) *v1alpha1.Cluster {
		text, err := File(in)
		if err != nil {
			t.Fatal(err)
		}
		c, err := v1alpha1.Parse("cluster.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}

	a := parse(Input{Name: "prod", Hosts: hosts(5)})
	b := parse(Input{Name: "prod", Hosts: looked})
	if !slices.EqualFunc(a.Hosts, b.Hosts, func(a, b v1alpha1.Host) bool {
		return a.Name == b.Name && a.Address == b.Address && slices.Equal(a.InternalAddresses, b.InternalAddresses) &&
			slices.Equal(a.Roles, b.Roles)
	}) {
		t.Errorf("with inspection, hosts are\n%+v\nwithout it\n%+v", b.Hosts, a.Hosts)
	}
}

func TestNamedHostsWithoutIPv4GetIPv6Ranges(t *testing.T) {
	for has, want := range map[string]bool{"fd00::11": true, "fd00::11 10.0.0.11": false} {
		h := inspectedHost("a.example.com", "a", addressed(strings.Fields(has)...))
		if got := usesIPv6([]Host{h}, []string{""}); got != want {
			t.Errorf("a host with %s uses IPv6: %t, want %t", has, got, want)
		}
	}
}

func TestEnforcingHostGetsADecision(t *testing.T) {
	for mode, want := range map[string]v1alpha1.Handling{"": "", "permissive": "", "enforcing": v1alpha1.Permissive} {
		for _, full := range []bool{false, true} {
			text, err := File(Input{Name: "prod", Full: full, Hosts: []Host{inspectedHost("10.0.0.11", "alpha", nil),
				inspectedHost("10.0.0.12", "beta", func(f *facts.Host) { f.SELinux = mode })}})
			if err != nil {
				t.Fatal(err)
			}
			c, err := v1alpha1.Parse("cluster.yaml", []byte(text))
			if err != nil {
				t.Fatal(err)
			}
			if got := c.HostPreparation.SELinux; got != want {
				t.Errorf("SELinux %q: hostPreparation.selinux = %q, want %q", mode, got, want)
			}
		}
	}
}
