package network

import (
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, internalAddresses: [10.0.0.11, "fd00::11"], roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, internalAddresses: [10.0.0.12, "fd00::12"], roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, internalAddresses: [10.0.0.13, "fd00::13"], roles: [control-plane]}
- {name: w1, address: 10.0.0.21, internalAddresses: [10.0.0.21, "fd00::21"], roles: [worker]}
- {name: w2, address: 10.0.0.22, internalAddresses: [10.0.0.22, "fd00::22"], roles: [worker]}
`

const both = "podRanges: [10.244.0.0/16, \"fd00:1::/56\"], serviceRanges: [10.96.0.0/16, \"fd00:2::/112\"]"

const onlyIPv6 = `podRanges: ["fd00:1::/56"], serviceRanges: ["fd00:2::/112"]`

// input returns the context for the test cluster, with more appended to its cluster file. Only w2 is unreachable.
func input(t *testing.T, more string) component.Context {
	t.Helper()
	text := file + more
	if strings.Contains(more, "podRanges: [\"fd00") { // node addresses must be in the order of the Pod CIDRs
		text = regexp.MustCompile(`internalAddresses: \[(\S+), (\S+)\]`).ReplaceAllString(text,
			"internalAddresses: [$2, $1]")
	}
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}

	in := component.Context{
		Cluster: &cluster.Cluster{Cluster: spec}, Hosts: map[string]facts.Host{}, Executor: "cp1",
		Bundle: bundle.NewSet(&bundle.Bundle{Kubernetes: "v1.37.1",
			Parts: []bundle.Part{{Kind: bundle.Image, Name: "ghcr.io/flannel-io/flannel:v0.28.4"}}}),
		API: kubeapi.API{Servers: []string{"10.0.0.11:6443"}},
	}

	for _, h := range spec.Hosts {
		var addresses []netip.Prefix
		for _, text := range h.InternalAddresses {
			a := netip.MustParseAddr(text)
			addresses = append(addresses, netip.PrefixFrom(a, a.BitLen()-8))
		}
		if h.Name != "w2" {
			in.Hosts[h.Name] = facts.Host{
				Interfaces: []facts.Interface{{Name: "lo", MTU: 65536},
					{Name: "eth0", MTU: 1450, Addresses: addresses}},
				Kubernetes: facts.Kubernetes{Joined: h.Name == "cp1"},
			}
		}
	}
	return in
}

func TestSteps(t *testing.T) {
	for _, c := range []struct{ name, more string }{
		{"vxlan", ""},
		{"host-gw",
			"network: {flannel: {backend: host-gw}, mtu: 9000, masquerade: false}\nkubeProxy: {mode: iptables}\n"},
		{"both-families", "network: {" + both + ", mtu: 1400, flannel: {port: 4789, directRouting: true}}\n"},
		{"ipv6-first",
			"network: {podRanges: [\"fd00:1::/56\", 10.244.0.0/16], serviceRanges: [\"fd00:2::/112\", 10.96.0.0/16]}\n"},
		{"ipv6-host-gw", "network: {" + onlyIPv6 + ", flannel: {backend: host-gw}}\n"},
		{"none", "network: {plugin: none}\n"},
		{"routed", "network: {plugin: routed}\n"},
		{"routed-masquerade", "network: {" + both +
			", plugin: routed, masquerade: true, mtu: 9000, routed: {unmasqueraded: [10.0.0.0/8, \"fd00::/8\"]}}\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			steps, problems := Steps(input(t, c.more))
			groups := []plan.Group{{Name: cluster.ControlPlanes, AtOnce: 1}, {Name: cluster.Workers, AtOnce: 1}}
			if err := plan.Check(steps, groups); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, c.name, steps, problems)
		})
	}
}

func TestWithoutImage(t *testing.T) {
	in := input(t, "")
	in.BundleOf(v1alpha1.Host{}).Parts = nil
	steps, problems := Steps(in)
	if len(steps) != 0 || len(problems) != 1 || !problems[0].Blocks() {
		t.Errorf("got steps %v, findings %v; want only a blocking finding", steps, problems)
	}
}
