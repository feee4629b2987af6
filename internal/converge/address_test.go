package converge

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
)

func TestAddressesBehindNAT(t *testing.T) {
	const nat, a, b = "10.0.2.15", "192.168.56.11", "192.168.56.12"
	spec := &cluster.Cluster{Cluster: &v1alpha1.Cluster{Hosts: []v1alpha1.Host{{Name: "a"}, {Name: "b"}}}}
	for _, c := range []struct {
		name, remembered, want string
		alone, blocked         bool
	}{
		{name: "new", want: a},
		{name: "the other is unreachable", remembered: a + " " + b, alone: true, want: a},
		{name: "both were given the same", remembered: nat + " " + nat, want: a},
		{name: "its address changed", remembered: "192.168.56.99", want: a},
		{name: "a second host comes", remembered: nat, want: nat, blocked: true},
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
		whole := complete(spec, hosts)
		got, problems := strings.Join(whole.Hosts[0].InternalAddresses, " "), sharedAddresses(whole, hosts)
		if got != c.want || (len(problems) > 0) != c.blocked {
			t.Errorf("%s: it is reached at %s, with %v; want %s", c.name, got, problems, c.want)
		}
	}
}
