package metallb

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go4.org/netipx"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// Router holds the router's side of its sessions. It never has the password.
type Router struct {
	Peer v1alpha1.BGPPeer
	// Pool holds the only addresses that the router accepts from nodes.
	Pool      v1alpha1.AddressPool
	Neighbors []Neighbor
}

// Neighbor is a node that connects to a router.
type Neighbor struct {
	Node string
	// Address is the source of the node's connection.
	Address netip.Addr
	// Multihop is true if there is another router in between.
	Multihop bool
}

// The names in a router's configuration.
const (
	birdPassword = "KUBERNETES_BGP_PASSWORD"
	frrGroup     = "kubernetes"
)

// prefixes returns the CIDRs that cover the pool exactly.
func (r Router) prefixes() []netip.Prefix {
	var prefixes []netip.Prefix
	for _, addresses := range r.Pool {
		prefixes = netipx.IPRangeFrom(addresses.First, addresses.Last).AppendPrefixes(prefixes)
	}
	return prefixes
}

func (r Router) holdSeconds() int { return int(r.Peer.Hold().Seconds()) }

// BIRD returns the configuration for BIRD 2. The router is passive, because speakers do not listen. It accepts a node
// again one second after an error, instead of after one to five minutes.
func (r Router) BIRD() string {
	var b strings.Builder
	b.WriteString("# To spread traffic over the nodes, add \"merge paths on;\" to your kernel protocol.\n")
	password := ""
	if r.Peer.PasswordFile != "" {
		fmt.Fprintf(&b, "# Before these lines, add: define %s = \"...\";\n", birdPassword)
		password = "    password " + birdPassword + ";\n"
	}

	accepted := lists.Map(r.prefixes(), func(p netip.Prefix) string { return p.String() + "{32,32}" })
	fmt.Fprintf(&b, `template bgp kubernetes {
    local %s as %d;
    passive on;
    hold time %d;
    error wait time 1, 1;
%s    ipv4 {
        import where net ~ [ %s ];
        export none;
    };
}
`, r.Peer.Address, r.Peer.RouterASN, r.holdSeconds(), password, strings.Join(accepted, ", "))

	for _, n := range r.Neighbors {
		distance := "direct"
		if n.Multihop {
			distance = "multihop"
		}
		fmt.Fprintf(&b, "protocol bgp kubernetes_%s from kubernetes { neighbor %s as %d; %s; } # %s\n",
			strings.ReplaceAll(n.Address.String(), ".", "_"), n.Address, r.Peer.ClusterASN, distance, n.Node)
	}
	return b.String()
}

// FRR returns the configuration for FRR, which spreads traffic over equal paths by default.
func (r Router) FRR() string {
	var b strings.Builder
	for _, p := range r.prefixes() {
		hostRoutes := " ge 32"
		if p.IsSingleIP() {
			hostRoutes = ""
		}
		fmt.Fprintf(&b, "ip prefix-list %s-in permit %s%s\n", frrGroup, p, hostRoutes)
	}
	fmt.Fprintf(&b, `ip prefix-list %[1]s-out deny any
router bgp %[2]d
 neighbor %[1]s peer-group
 neighbor %[1]s remote-as %[3]d
 neighbor %[1]s passive
 neighbor %[1]s timers %[4]d %[5]d
`, frrGroup, r.Peer.RouterASN, r.Peer.ClusterASN, r.holdSeconds()/3, r.holdSeconds())

	if r.Peer.PasswordFile != "" {
		fmt.Fprintf(&b, " ! Add: neighbor %s password ...\n", frrGroup)
	}
	external := r.Peer.RouterASN != r.Peer.ClusterASN
	if external && slices.ContainsFunc(r.Neighbors, func(n Neighbor) bool { return n.Multihop }) {
		fmt.Fprintf(&b, " neighbor %s ebgp-multihop\n", frrGroup)
	}
	for _, n := range r.Neighbors {
		fmt.Fprintf(&b, " neighbor %[1]s peer-group %[2]s\n neighbor %[1]s description %[3]s\n", n.Address, frrGroup,
			n.Node)
	}

	fmt.Fprintf(&b, ` address-family ipv4 unicast
  neighbor %[1]s activate
  neighbor %[1]s prefix-list %[1]s-in in
  neighbor %[1]s prefix-list %[1]s-out out
 exit-address-family
exit
`, frrGroup)
	return b.String()
}
