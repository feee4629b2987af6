package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func TestNodeLocalDNS(t *testing.T) {
	const on = small + "addons: {nodeLocalDNS: {enabled: true}}\n"
	const ipv6 = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: six\n" +
		"hosts: [{name: a, address: 'fd00::11', roles: [control-plane, worker]}]\n" +
		"network: {podRanges: ['fd00:1::/56'], serviceRanges: ['fd00:2::/112']}\n"
	at := func(a string) string { return "addons: {nodeLocalDNS: {enabled: true, address: '" + a + "'}}\n" }
	for _, c := range [][2]string{
		{small, "at invalid IP"},
		{on, "at 169.254.20.10"},
		{ipv6 + "addons: {nodeLocalDNS: {enabled: true}}", "at fd69:254:20::10"},
		{small + at("169.254.25.10"), "at 169.254.25.10"},
		{small + "addons: {nodeLocalDNS: {enabled: false, address: 169.254.25.10}}", "at invalid IP"},
		{small + "addons: {nodeLocalDNS: {address: 169.254.25.10}}", "expected enabled: true"},
		{small + at("dns"), `"dns" is invalid`},
		{small + at("10.0.0.53"), "is invalid"},
		{small + at("::ffff:169.254.20.10"), "is invalid"},
		{small + at("169.254.169.254"), "reserved for cloud metadata"},
		{small + at("169.254.1.1"), "Calico"},
		{small + at("fd00:3::1"), "no Pod CIDR has the IP family"},
		{ipv6 + at("fe80::1"), "is invalid"},
		{ipv6 + at("fd00:3::1%lo"), "is invalid"},
		{ipv6 + at("fd00:ec2::253"), "AWS"},
		{ipv6 + at("fd00:2::a"), "Service CIDR"},
		{ipv6 + at("fd00::11"), "is the address of host a"},
		{on + "kubelet: {clusterDNS: [169.254.20.10]}", "adds its own address"},
		{on + "kubelet: {clusterDNS: [10.96.0.3, 10.96.0.4, 10.96.0.5]}", "at most 2"},
		{on + "etcd: {peerPort: 10273}", "etcd.peerPort: port 10273 is used by addons.nodeLocalDNS"},
		{small + "addons: {nodeLocalDNS: {enabled: true}, coreDNS: {upstream: [169.254.20.10]}}", "forwards to CoreDNS"},
	} {
		parsed, err := Parse("cluster.yaml", []byte(c[0]))
		got := fmt.Sprint(err)
		if err == nil {
			got = "at " + parsed.DNSCacheAddress().String()
		}
		if !strings.Contains(got, c[1]) {
			t.Errorf("%s\n%s; expected %s", c[0], got, c[1])
		}
	}
}
