package inventory

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestAddressesBehindNAT(t *testing.T) {
	const nat, a, b = "10.0.2.15", "192.168.56.11", "192.168.56.12"
	spec := &cluster.Cluster{Cluster: &v1alpha1.Cluster{Hosts: []v1alpha1.Host{{Name: "a"}, {Name: "b"}}}}
	for _, c := range []struct {
		name, remembered, want string
		alone, blocked         bool
	}{
		{name: "new", want: a},
		{name: "the other host is unreachable", remembered: a + " " + b, alone: true, want: a},
		{name: "both have the same recorded address", remembered: nat + " " + nat, want: a},
		{name: "its address changed", remembered: "192.168.56.99", want: a},
		{name: "a second host is added", remembered: nat, want: nat, blocked: true},
	} {
		known := &facts.Inventory{}
		for i, s := range strings.Fields(c.remembered) {
			known.Hosts = append(known.Hosts,
				facts.InventoryHost{Name: spec.Hosts[i].Name, InternalAddresses: []string{s}})
		}

		host := func(own string) facts.Host {
			return facts.Host{Inventory: known,
				Addresses: []netip.Addr{netip.MustParseAddr(nat), netip.MustParseAddr(own)}}
		}

		hosts := map[string]facts.Host{"a": host(a), "b": host(b)}
		if c.alone {
			delete(hosts, "b")
		}
		whole := WithInternalAddresses(spec, hosts)
		got := strings.Join(whole.Hosts[0].InternalAddresses, " ")
		problems := SharedAddresses(whole, hosts)
		if got != c.want || (len(problems) > 0) != c.blocked {
			t.Errorf("%s: got address %s and findings %v; want %s", c.name, got, problems, c.want)
		}
	}
}

func TestReportedAddressesAreChecked(t *testing.T) {
	c := clustertest.LoadCluster(t, `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 192.0.2.1, internalAddresses: [10.0.0.11], roles: [control-plane]}
- {name: w1, address: w1.example, roles: [worker]}
- {name: w2, address: w2.example, roles: [worker]}
- {name: w3, address: 10.0.0.23, roles: [worker]}
endpoint: {kind: external, address: 10.0.0.100}
apiServer: {extraSANs: [10.0.0.101]}
network: {podRanges: [10.244.0.0/16], serviceRanges: [10.96.0.0/12]}
`)

	const own = "10.0.0.21"
	choose := func(claimed netip.Addr, recorded ...string) string {
		hosts := map[string]facts.Host{
			"cp1": {Inventory: &facts.Inventory{Hosts: []facts.InventoryHost{{Name: "w1", InternalAddresses: recorded},
				{Name: "w2", Address: "w2.example", InternalAddresses: []string{"10.0.0.22"}}}}},
			"w1": {Addresses: []netip.Addr{claimed, netip.MustParseAddr(own)}},
		}
		return strings.Join(WithInternalAddresses(c, hosts).Host("w1").InternalAddresses, " ")
	}

	for what, claimed := range map[string]string{
		"the Service kubernetes": "10.96.0.1", "the same as IPv6": "::ffff:10.96.0.1", "a Service": "10.96.0.10",
		"a Pod": "10.244.1.1", "loopback": "127.0.0.1", "multicast": "ff02::1", "a zone": "fd00::1%a\nserver b",
		"the endpoint": "10.0.0.100", "an extra SAN": "10.0.0.101", "a control plane": "10.0.0.11",
		"a control plane's public address": "192.0.2.1", "an unreachable host in the inventory": "10.0.0.22",
		"an unreachable host in the cluster file": "10.0.0.23",
	} {
		if got := choose(netip.MustParseAddr(claimed)); got != own {
			t.Errorf("w1 reports the address of %s and gets %q, want %s", what, got, own)
		}
	}

	if got := choose(netip.MustParseAddr("10.100.0.1"), "10.100.0.1"); got != "10.100.0.1" {
		t.Errorf("a node that already has an address in the Service CIDR moves to %q", got)
	}
}

// A briefly unreachable host keeps its recorded addresses. Otherwise its line would be removed from /etc/hosts on the
// other hosts.
func TestAddressesOfUnreachableHostsAreRemembered(t *testing.T) {
	m := clustertest.Model(t)
	for i := range m.Hosts {
		if m.Hosts[i].Name == "c3" || m.Hosts[i].Name == "w2" {
			m.Hosts[i].Address, m.Hosts[i].InternalAddresses = m.Hosts[i].Name+".example", nil
		}
	}

	addressesOf := func(c *cluster.Cluster, name string) string {
		return strings.Join(c.Host(name).InternalAddresses, " ")
	}
	c3 := member("c3", "x")
	c3.Addresses = []netip.Addr{netip.MustParseAddr("10.0.0.3"), netip.MustParseAddr("10.9.0.3"),
		netip.MustParseAddr("2001:db8::3")}
	hosts := map[string]facts.Host{"c1": member("c1", "x"), "c2": member("c2", "x"), "c3": c3}
	whole := WithInternalAddresses(m, hosts)
	if got := addressesOf(whole, "c3"); got != "10.0.0.3 2001:db8::3" {
		t.Errorf("c3 has %s", got)
	}

	known, _ := Desired(whole, hosts, nil, nil, nil)
	c1 := member("c1", "x")
	c1.Inventory = &known
	unreachable := map[string]facts.Host{"c1": c1, "c2": member("c2", "x")}
	whole = WithInternalAddresses(m, unreachable)
	if got := addressesOf(whole, "c3"); got != "10.0.0.3 2001:db8::3" {
		t.Errorf("when it is unreachable, c3 has %q", got)
	}

	if again, _ := Desired(whole, unreachable, nil, nil, nil); !slices.EqualFunc(again.Hosts, known.Hosts,
		func(a, b facts.InventoryHost) bool {
			return a.Name == b.Name && slices.Equal(a.InternalAddresses, b.InternalAddresses)
		}) {
		t.Errorf("the inventory then has %+v; want %+v", again.Hosts, known.Hosts)
	}
	if got := addressesOf(whole, "w2"); got != "" {
		t.Errorf("w2 was never reached, but has the address %s", got)
	}

	m.Host("c3").Address = "elsewhere.example"
	if got := addressesOf(WithInternalAddresses(m, unreachable), "c3"); got != "" {
		t.Errorf("c3 has moved, but still has the address %s", got)
	}
}

func TestNodeAddressIsInThePrimaryFamily(t *testing.T) {
	for _, c := range []struct{ pods, has, want string }{
		{"10.244.0.0/16", "10.0.0.11 fd00::11", "10.0.0.11 fd00::11"},
		{"fd01::/56", "10.0.0.11 fd00::11 fd00::12", "fd00::11 10.0.0.11"},
		{"fd01::/56 10.244.0.0/16", "10.0.0.11 fd00::11", "fd00::11 10.0.0.11"},
		{"10.244.0.0/16 fd01::/56", "fd00::11 10.0.0.11", "10.0.0.11 fd00::11"},
	} {
		spec := &v1alpha1.Cluster{Hosts: []v1alpha1.Host{{Name: "a"}},
			Network: v1alpha1.Network{PodRanges: strings.Fields(c.pods)}}
		var f facts.Host
		for a := range strings.FieldsSeq(c.has) {
			f.Addresses = append(f.Addresses, netip.MustParseAddr(a))
		}
		whole := WithInternalAddresses(&cluster.Cluster{Cluster: spec}, map[string]facts.Host{"a": f})
		if got := strings.Join(whole.Hosts[0].InternalAddresses, " "); got != c.want {
			t.Errorf("Pod CIDRs %s and addresses %s: got %s, want %s", c.pods, c.has, got, c.want)
		}
	}
}

func TestSSHAddressBehindNATIsNotTheNodeAddress(t *testing.T) {
	const public, private, other = "203.0.113.21", "10.0.0.21", "10.0.1.21"
	record := func(address, internal, machine string) facts.InventoryHost {
		return facts.InventoryHost{Name: "w1", Address: address, InternalAddresses: []string{internal},
			Machine: machine}
	}

	for _, c := range []struct {
		name, field, has, want string
		was                    facts.InventoryHost
	}{
		{name: "behind NAT", has: "2001:db8::1 " + private, want: private},
		{name: "on an interface", has: private + " " + public, want: public},
		{name: "set in the file", field: other, has: private, want: other},
		{name: "no usable address", has: "10.0.0.11", want: public},
		{name: "a further address", has: other + " " + private, was: record(public, private, "m"), want: private},
		{name: "down", was: record(public, private, "m"), want: private},
		{name: "down with a new SSH address", was: record("203.0.113.9", private, "m"), want: private},
		{name: "down and moved, without NAT", was: record(other, other, "m"), want: public},
		{name: "a member lost its address", has: private, was: record(public, public, "m"), want: public},
		{name: "lost its address behind NAT", has: other, was: record(public, private, "m"), want: private},
		{name: "replaced behind NAT", has: other, was: record(public, private, "old"), want: other},
		{name: "first reached", has: private, was: record(public, public, ""), want: private},
	} {
		spec := clustertest.LoadCluster(t, `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: `+public+`, internalAddresses: [`+c.field+`], roles: [worker]}
`)

		hosts := map[string]facts.Host{"cp1": {Inventory: &facts.Inventory{Hosts: []facts.InventoryHost{c.was}}}}
		if c.has != "" {
			hosts["w1"] = facts.Host{Identity: facts.Identity{Cluster: "id", Machine: "m"},
				Addresses: lists.Map(strings.Fields(c.has), netip.MustParseAddr)}
		}
		if got := strings.Join(WithInternalAddresses(spec, hosts).Host("w1").InternalAddresses, " "); got != c.want {
			t.Errorf("%s: got %s; want %s", c.name, got, c.want)
		}
	}
}
