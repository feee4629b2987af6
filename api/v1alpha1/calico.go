package v1alpha1

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
)

// CalicoOptions configures Calico. With flannel or routed and network.policy: true, setting typha or manifest selects
// Calico to enforce NetworkPolicies.
type CalicoOptions struct {
	// Encapsulation is vxlan (default), vxlan-cross-subnet, ipip, ipip-cross-subnet, or none. The cross-subnet modes
	// encapsulate only traffic between subnets. With ipip, ipip-cross-subnet and none, nodes exchange routes over BGP.
	Encapsulation string `json:"encapsulation,omitempty"`
	// BlockSize is the prefix length of the IPv4 address blocks that nodes claim on demand, 20 to 32; 26 by default. It
	// cannot be changed later.
	BlockSize int `json:"blockSize,omitempty"`
	// BlockSizeIPv6 is the prefix length of the IPv6 address blocks, 116 to 128; 122 by default.
	BlockSizeIPv6 int `json:"blockSizeIPv6,omitempty"`
	// Typha is the number of Typha replicas, 1 to 20. Typha watches the API server on behalf of all nodes. The default
	// is none below 50 nodes, and otherwise 3 plus one for every 250 nodes.
	Typha int `json:"typha,omitempty"`
	// Manifest is the calico-typha.yaml of another Calico release, relative to the cluster file. Its CRDs, ClusterRoles
	// and images replace the built-in ones, and nodes pull the images from their registries. It is experimental.
	Manifest string `json:"manifest,omitempty"`
}

// IPIP is Calico's IP-in-IP encapsulation.
const IPIP = "ipip"

// Tunnel returns the encapsulation (VXLAN, IPIP or "none"), and reports whether it applies only to traffic between
// subnets.
func (o CalicoOptions) Tunnel() (kind string, acrossSubnets bool) {
	return strings.CutSuffix(o.Encapsulation, "-cross-subnet")
}

// RequiresPolicies reports whether the cluster file sets network.policy to true.
func (n Network) RequiresPolicies() bool { return n.Policy != nil && *n.Policy }

// DeclinesPolicies reports whether the cluster file sets network.policy to false.
func (n Network) DeclinesPolicies() bool { return n.Policy != nil && !*n.Policy }

// SelectsCalico reports whether the cluster file asks for Calico, either as the network plugin or only to enforce
// NetworkPolicies. A cluster that already enforces them with Calico keeps it without that.
func (n Network) SelectsCalico() bool {
	return n.Plugin == Calico || (n.RequiresPolicies() && n.Calico != CalicoOptions{})
}

// DefaultTypha returns the number of Typha replicas that Calico runs unless network.calico.typha is set.
func (c *Cluster) DefaultTypha() int {
	if nodes := c.nodes(); nodes >= 50 {
		return min(20, 3+nodes/250)
	}
	return 0
}

func (o *CalicoOptions) setDefaults(c *Cluster) {
	if c.Network.Plugin == Calico {
		o.Encapsulation = cmp.Or(o.Encapsulation, VXLAN)
		o.BlockSize = cmp.Or(o.BlockSize, 26)
		o.BlockSizeIPv6 = cmp.Or(o.BlockSizeIPv6, 122)
	}
	if c.Network.SelectsCalico() {
		o.Typha = cmp.Or(o.Typha, c.DefaultTypha())
	}
}

// checkCalico validates network.policy and network.calico against the chosen network plugin. pods holds the parsed Pod
// CIDRs.
func (v *validation) checkCalico(c *Cluster, pods []netip.Prefix) {
	const field = "network.calico"
	network := c.Network
	options := c.Network.Calico
	switch {
	case v.hasProblem("network.plugin"):
		return // the rules below depend on the plugin
	case network.RequiresPolicies() && network.Plugin == NoPlugin:
		v.reject("network.policy", "another network.plugin, or remove this field",
			"with network.plugin none, your own plugin must enforce NetworkPolicies")
	case network.DeclinesPolicies() && network.Plugin == Calico:
		v.reject("network.policy", "true, or remove this field", "Calico always enforces NetworkPolicies")
	case !network.SelectsCalico() && options != CalicoOptions{}:
		v.reject(field, "network.plugin calico, or remove this section", "network.plugin is %s", network.Plugin)
		return
	}

	v.between(field+".typha", options.Typha, 1, 20)
	if options.Typha > c.nodes() && !v.hasProblem(field+".typha") {
		v.reject(field+".typha", fmt.Sprintf("1 to %d", c.nodes()), "each node runs at most one Typha replica")
	}

	switch {
	case network.Plugin == Calico:
		v.checkCalicoRouting(c, pods)
	case network.SelectsCalico():
		for _, name := range []string{".encapsulation", ".blockSize", ".blockSizeIPv6"} {
			if v.isSet(field + name) {
				v.reject(field+name, "network.plugin calico, or remove this field",
					"with network.plugin %s, Calico only enforces NetworkPolicies", network.Plugin)
			}
		}
	}
}

// checkCalicoRouting validates the options that apply only if Calico is the network plugin. pods holds the parsed Pod
// CIDRs.
func (v *validation) checkCalicoRouting(c *Cluster, pods []netip.Prefix) {
	const field = "network.calico"
	options := c.Network.Calico
	oneOf(v, field+".encapsulation", options.Encapsulation, VXLAN, "vxlan-cross-subnet", IPIP, "ipip-cross-subnet",
		"none")
	v.between(field+".blockSize", options.BlockSize, 20, 32)
	v.between(field+".blockSizeIPv6", options.BlockSizeIPv6, 116, 128)

	for _, podCIDR := range pods {
		if !podCIDR.Addr().Is6() {
			v.checkBlocksFit(field+".blockSize", options.BlockSize, podCIDR, c.nodes())
			continue
		}
		if kind, _ := options.Tunnel(); kind == IPIP {
			v.reject(field+".encapsulation", "vxlan, vxlan-cross-subnet or none", "IPIP does not support IPv6")
		}
		v.checkBlocksFit(field+".blockSizeIPv6", options.BlockSizeIPv6, podCIDR, c.nodes())
	}
}

// checkBlocksFit checks that a Pod CIDR has a block with the given prefix length for each node.
func (v *validation) checkBlocksFit(field string, blockSize int, pods netip.Prefix, nodes int) {
	if !pods.IsValid() || v.hasProblem(field) {
		return
	}
	if bits := blockSize - pods.Bits(); bits < 0 || 1<<min(bits, 20) < nodes {
		v.reject(field, "a longer prefix, or a larger Pod CIDR",
			"%s is too small to give a /%d block to each of %d nodes", pods, blockSize, nodes)
	}
}
