package v1alpha1

import (
	"fmt"
	"strings"
	"testing"
)

func withNodes(nodes int, network string) (*Cluster, error) {
	return Parse("cluster.yaml", fmt.Appendf(nil, `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp, address: cp.example.com, roles: [control-plane]}
- {name: "w[2-%[1]d]", address: "w[2-%[1]d].example.com", roles: [worker]}
network: {%s}
`, nodes, network))
}

func TestCalicoRefusals(t *testing.T) {
	const ipv6 = `podRanges: ["fd00:1::/56"], serviceRanges: ["fd00:2::/112"], `
	for network, says := range map[string]string{
		"plugin: none, policy: true":                           "your own plugin must enforce",
		"plugin: calico, policy: false":                        "always enforces",
		"calico: {typha: 1}":                                   "network.plugin is flannel",
		"policy: true, calico: {blockSize: 26}":                "only enforces NetworkPolicies",
		"plugin: calico, flannel: {port: 1}":                   "network.plugin is calico",
		"plugin: calico, calico: {encapsulation: VXLANCross}":  "vxlan-cross-subnet",
		"plugin: calico, calico: {blockSize: 19}":              "20 to 32",
		"plugin: calico, calico: {blockSize: 20}":              "too small to give a /20 block to each of 17 nodes",
		"plugin: calico, calico: {typha: 18}":                  "1 to 17",
		ipv6 + "plugin: calico, calico: {encapsulation: ipip}": "does not support IPv6",
	} {
		if _, err := withNodes(17, network); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v; want %q", network, err, says)
		}
	}
}

func TestTyphaByNodes(t *testing.T) {
	for nodes, want := range map[int]int{49: 0, 50: 3, 249: 3, 1000: 7, 5000: 20} {
		c, err := withNodes(nodes, "plugin: calico, podRanges: [10.128.0.0/10]")
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Network.Calico.Typha; got != want {
			t.Errorf("%d nodes have %d Typha replicas; want %d", nodes, got, want)
		}
	}
}
