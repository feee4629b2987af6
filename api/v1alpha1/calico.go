package v1alpha1

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
)

// CalicoOptions are the options of Calico. Typha and manifest also apply to network.policy.
type CalicoOptions struct {
	// Encapsulation is vxlan (default), vxlan-cross-subnet, ipip, ipip-cross-subnet, or none. Cross-subnet encapsulates
	// only what passes a router. With IPIP and none, nodes exchange routes by BGP.
	Encapsulation string `json:"encapsulation,omitempty"`
	// BlockSize is the prefix length of the blocks of IPv4 addresses that nodes take as they need them, 20 to 32; 26 by
	// default. It cannot be changed later.
	BlockSize int `json:"blockSize,omitempty"`
	// BlockSizeIPv6 is the same for IPv6, 116 to 128; 122 by default.
	BlockSizeIPv6 int `json:"blockSizeIPv6,omitempty"`
	// Typha is how many Pods of Typha watch the API for all nodes, 1 to 20. By default there are none below 50 nodes,
	// then 3, and one more for each 250 nodes.
	Typha int `json:"typha,omitempty"`
	// Manifest is calico-typha.yaml of another release of Calico, relative to the cluster file. Its CRDs, ClusterRoles
	// and images replace those that come with Kubewright; nodes pull the images. None by default.
	Manifest string `json:"manifest,omitempty"`
}

// IPIP is an encapsulation of Calico's, like VXLAN.
const IPIP = "ipip"

// Tunnel is VXLAN, IPIP or "none", and whether it is only for what passes a router.
func (o CalicoOptions) Tunnel() (kind string, acrossSubnets bool) {
	return strings.CutSuffix(o.Encapsulation, "-cross-subnet")
}

// UsesCalico says whether Calico runs, be it only for NetworkPolicies.
func (n Network) UsesCalico() bool { return n.Plugin == Calico || n.Policy }

// IgnoresPolicies says whether it is known that nothing of Kubewright's enforces NetworkPolicies.
func (n Network) IgnoresPolicies() bool { return n.Plugin != NoPlugin && !n.UsesCalico() }

func (o *CalicoOptions) setDefaults(c *Cluster) {
	if c.Network.Plugin == Calico {
		o.Encapsulation = cmp.Or(o.Encapsulation, VXLAN)
		o.BlockSize, o.BlockSizeIPv6 = cmp.Or(o.BlockSize, 26), cmp.Or(o.BlockSizeIPv6, 122)
	}
	if nodes := c.nodes(); c.Network.UsesCalico() && nodes >= 50 {
		o.Typha = cmp.Or(o.Typha, min(20, 3+nodes/250))
	}
}

func (v *validation) checkCalico(c *Cluster, pods []netip.Prefix) {
	const field = "network.calico"
	n, o := c.Network, c.Network.Calico
	switch {
	case v.hasProblem("network.plugin"):
		return
	case n.Policy && n.Plugin == NoPlugin:
		v.say("network.policy", "another network.plugin, or no such field",
			"with network.plugin none, policies are for your own plugin to enforce")
	case !n.Policy && n.Plugin == Calico && v.stated("network.policy"):
		v.say("network.policy", "true, or no such field", "Calico always enforces NetworkPolicies")
	case !n.UsesCalico() && o != CalicoOptions{}:
		v.say(field, "network.plugin calico, or no options of it", "network.plugin is %s", n.Plugin)
		return
	}
	v.between(field+".typha", o.Typha, 1, 20)
	if o.Typha > c.nodes() && !v.hasProblem(field+".typha") {
		v.say(field+".typha", fmt.Sprintf("1 to %d", c.nodes()), "a node runs at most one")
	}
	if n.Plugin != Calico {
		for _, name := range []string{".encapsulation", ".blockSize", ".blockSizeIPv6"} {
			if n.Policy && v.stated(field+name) {
				v.say(field+name, "network.plugin calico, or no such field", "beside %s, Calico only enforces policies",
					n.Plugin)
			}
		}
		return
	}
	oneOf(v, field+".encapsulation", o.Encapsulation, VXLAN, "vxlan-cross-subnet", IPIP, "ipip-cross-subnet", "none")
	v.between(field+".blockSize", o.BlockSize, 20, 32)
	v.between(field+".blockSizeIPv6", o.BlockSizeIPv6, 116, 128)
	for _, p := range pods {
		size, at := o.BlockSize, field+".blockSize"
		if p.Addr().Is6() {
			size, at = o.BlockSizeIPv6, at+"IPv6"
			if kind, _ := o.Tunnel(); kind == IPIP {
				v.say(field+".encapsulation", "vxlan, vxlan-cross-subnet or none", "IPIP carries no IPv6")
			}
		}
		if bits := size - p.Bits(); p.IsValid() && !v.hasProblem(at) && (bits < 0 || 1<<min(bits, 20) < c.nodes()) {
			v.say(at, "a longer prefix, or a larger range", "%s has no /%d for each of %d nodes", p, size, c.nodes())
		}
	}
}
