package v1alpha1

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func withPeers(peers ...string) string {
	return "addons:\n  loadBalancer:\n    addresses: [203.0.113.0/28]\n    bgpPeers:\n    - {" +
		strings.Join(peers, "}\n    - {") + "}\n"
}

func TestBGPPeerProblems(t *testing.T) {
	const numbers = "routerASN: 64500, clusterASN: 64512"
	const valid = "address: 192.0.2.1, " + numbers
	expectProblems(t, [][2]string{
		{withPeers(valid + ", holdTime: 4m, passwordFile: p"), ""},
		{withPeers("address: 192.0.2.1, routerASN: 4294967294, clusterASN: 1"), ""},
		{withPeers(numbers), "bgpPeers[0].address: it is missing"},
		{withPeers("address: router.example, " + numbers), "f:12:17: addons.loadBalancer.bgpPeers[0].address: "},
		{withPeers("address: 'fd00::1', " + numbers), "expected the IPv4 address of a router"},
		{withPeers("address: 127.0.0.1, " + numbers), "expected the IPv4 address of a router"},
		{withPeers("address: 198.18.0.11, " + numbers), "198.18.0.11 is the address of node m1"},
		{withPeers("address: 203.0.113.1, " + numbers), "203.0.113.1 is in addons.loadBalancer.addresses"},
		{withPeers(valid, valid), "bgpPeers[1].address: 192.0.2.1 is listed twice"},
		{withPeers("address: 192.0.2.1, routerASN: 1"), "clusterASN: it is missing"},
		{withPeers("address: 192.0.2.1, routerASN: 0, clusterASN: 1"), "routerASN: 0 is invalid"},
		{withPeers("address: 192.0.2.1, routerASN: 1, clusterASN: 4294967295"), "expected 1 to 4294967294"},
		{withPeers("address: 192.0.2.1, routerASN: 23456, clusterASN: 1"), "23456 is reserved"},
		{withPeers(valid + ", pool: edge"), `no node is in the pool "edge"`},
		{withPeers(valid + ", zone: a"), `no node is in the zone "a"`},
		{withPeers(valid + ", pool: edge, zone: a"), "expected either pool or zone"},
		{withPeers(valid + ", holdTime: 2s"), "2s is out of range"},
		{withPeers(valid + ", holdTime: 3500ms"), "expected whole seconds"},
		{withPeers(valid + ", password: tiger"), "passwordFile"},
		{withPeers(slices.Repeat([]string{valid}, maxBGPPeers+1)...), "it has 65 entries"},
		{"addons: {loadBalancer: {bgpPeers: [{" + valid + "}]}}", "there are no addresses to announce"},
	})

	_, err := Parse("f", []byte(small+strings.Replace(withPeers(valid), "203.0.113.0/28", "'fd00:9::1'", 1)+
		"network: {podRanges: [10.244.0.0/16, 'fd00:1::/56'], serviceRanges: [10.96.0.0/16, 'fd00:2::/112']}"))
	const want = "addresses[0]: MetalLB's native BGP mode cannot announce IPv6"
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Parse() = %v with an IPv6 address; want %q", err, want)
	}
}

func TestNodesConnectToTheRoutersOfTheirPoolAndZone(t *testing.T) {
	const numbers = ", routerASN: 1, clusterASN: 2"
	c, err := Parse("f", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
pools: [{name: edge, labels: {topology.kubernetes.io/zone: a}}]
hosts:
- {name: cp, address: 198.18.0.11, roles: [control-plane]}
- {name: etcd, address: 198.18.0.12, roles: [etcd]}
- {name: w1, address: 198.18.0.13, roles: [worker], pool: edge}
- {name: w2, address: 198.18.0.14, roles: [worker], pool: edge, labels: {topology.kubernetes.io/zone: b}}
`+withPeers("address: 192.0.2.1"+numbers, "address: 192.0.2.2, pool: edge"+numbers,
		"address: 192.0.2.3, zone: a"+numbers)))
	if err != nil {
		t.Fatal(err)
	}

	want := map[string][]string{"cp": {"192.0.2.1"}, "w1": {"192.0.2.1", "192.0.2.2", "192.0.2.3"},
		"w2": {"192.0.2.1", "192.0.2.2"}}
	for _, h := range c.Hosts {
		var got []string
		for _, p := range c.BGPPeersOf(h) {
			got = append(got, p.Address)
		}
		if !slices.Equal(got, want[h.Name]) {
			t.Errorf("BGPPeersOf(%s) = %q; want %q", h.Name, got, want[h.Name])
		}
	}
	if got := c.Addons.LoadBalancer.BGPPeers[0].Hold(); got != 9*time.Second {
		t.Errorf("Hold() = %s by default; want 9s", got)
	}
}
