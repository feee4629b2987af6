package v1alpha1

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"
)

// BGPPeer is a router to which nodes announce the addresses of LoadBalancer Services.
type BGPPeer struct {
	// Address is the router's IPv4 address. Nodes connect to its TCP port 179.
	Address string `json:"address"`
	// RouterASN is the router's AS number, 1 to 4294967294.
	RouterASN int `json:"routerASN"`
	// ClusterASN is the nodes' AS number, 1 to 4294967294.
	ClusterASN int `json:"clusterASN"`
	// Pool limits the sessions to the nodes of a pool. By default, all nodes connect to the router.
	Pool string `json:"pool,omitempty"`
	// Zone limits the sessions to the nodes that have this topology.kubernetes.io/zone label in this file.
	Zone string `json:"zone,omitempty"`
	// PasswordFile is a file with the sessions' TCP MD5 password of up to 80 bytes, relative to the cluster file. By
	// default, there is no password.
	PasswordFile string `json:"passwordFile,omitempty"`
	// HoldTime is how long the router keeps the routes of a node that stops responding, 3s to 4m; 9s by default.
	HoldTime string `json:"holdTime,omitempty"`
}

const (
	maxBGPPeers = 64
	// maxASN is the highest AS number that is not reserved (RFC 7300).
	maxASN = math.MaxUint32 - 1
	// transitionASN stands in for a four-byte AS number in two-byte fields (AS_TRANS in RFC 6793).
	transitionASN = 23456
	// defaultHoldTime follows FRR's profile for data centers. A session survives two lost keepalives, or a speaker
	// that gets no CPU for six seconds. MetalLB's own default would send traffic to a dead node for 90 seconds.
	defaultHoldTime = "9s"
)

// UsesBGP reports whether the addresses are announced to routers.
func (l ServiceLoadBalancer) UsesBGP() bool { return len(l.BGPPeers) > 0 }

// Router returns the parsed Address, which is valid in a validated cluster.
func (p BGPPeer) Router() netip.Addr {
	address, _ := netip.ParseAddr(p.Address)
	return address
}

// Hold returns the parsed HoldTime, or its default.
func (p BGPPeer) Hold() time.Duration {
	hold, _ := time.ParseDuration(cmp.Or(p.HoldTime, defaultHoldTime)) // validation reports errors
	return hold
}

// BGPPeersOf returns the routers to which a host connects. A host that is not a node has none.
func (c *Cluster) BGPPeersOf(h Host) []BGPPeer {
	return slices.DeleteFunc(slices.Clone(c.Addons.LoadBalancer.BGPPeers),
		func(p BGPPeer) bool { return !c.ConnectsTo(h, p) })
}

// ConnectsTo reports whether a host is a node that has a session with a router.
func (c *Cluster) ConnectsTo(h Host, p BGPPeer) bool {
	zone := h.Labels[ZoneLabel]
	if pool := c.PoolOf(h); pool != nil { // during validation, hosts do not have their pool's labels yet
		zone = cmp.Or(zone, pool.Labels[ZoneLabel])
	}
	inPool := p.Pool == "" || p.Pool == h.Pool
	inZone := p.Zone == "" || p.Zone == zone
	return c.isNode(h) && inPool && inZone
}

// checkBGPPeers validates addons.loadBalancer.bgpPeers. MetalLB runs without its webhooks, and would ignore its whole
// configuration because of one invalid peer.
func (v *validation) checkBGPPeers(c *Cluster) {
	const field = "addons.loadBalancer.bgpPeers"
	balancer := c.Addons.LoadBalancer
	if !balancer.UsesBGP() || !v.checkCount(field, len(balancer.BGPPeers), maxBGPPeers) {
		return
	}
	if !balancer.Enabled() {
		v.reject(field, "addons.loadBalancer.addresses as well", "there are no addresses to announce")
	}
	for i, text := range balancer.Addresses {
		at := fmt.Sprintf("addons.loadBalancer.addresses[%d]", i)
		if addresses, err := parseAddressRange(text); err == nil && addresses.First.Is6() && !v.hasProblem(at) {
			v.reject(at, "IPv4 addresses, or no bgpPeers", "MetalLB's native BGP mode cannot announce IPv6")
		}
	}

	for i, p := range balancer.BGPPeers {
		at := fmt.Sprintf("%s[%d]", field, i)
		v.checkRouterAddress(at+".address", c, p, balancer.BGPPeers[:i])
		v.between(at+".routerASN", p.RouterASN, 1, maxASN)
		v.between(at+".clusterASN", p.ClusterASN, 1, maxASN)
		v.checkASN(at+".routerASN", p.RouterASN)
		v.checkASN(at+".clusterASN", p.ClusterASN)
		v.checkPeerNodes(at, c, p)
		v.checkHoldTime(at+".holdTime", p.HoldTime)
	}
}

func (v *validation) checkRouterAddress(field string, c *Cluster, p BGPPeer, earlier []BGPPeer) {
	const want = "the IPv4 address of a router"
	router := p.Router()
	hasAddress := func(h Host) bool {
		return c.isNode(h) && (h.Address == p.Address || slices.Contains(h.InternalAddresses, p.Address))
	}

	switch node := slices.IndexFunc(c.Hosts, hasAddress); {
	case !router.Is4() || !router.IsGlobalUnicast():
		v.wrongOrMissing(field, p.Address, want)
	case node >= 0:
		v.reject(field, want, "%s is the address of node %s", router, c.Hosts[node].Name)
	case c.Addons.LoadBalancer.Pool().Contains(router):
		v.reject(field, want, "%s is in addons.loadBalancer.addresses", router)
	case slices.ContainsFunc(earlier, func(other BGPPeer) bool { return other.Router() == router }):
		v.reject(field, "one entry for each router", "%s is listed twice", router)
	}
}

// checkASN rejects a missing or reserved AS number.
func (v *validation) checkASN(field string, asn int) {
	const want = "an AS number, such as 64512"
	switch {
	case v.hasProblem(field):
	case asn == 0:
		v.wrongOrMissing(field, "", want)
	case asn == transitionASN:
		v.reject(field, want, "%d is reserved", asn)
	}
}

// checkPeerNodes rejects a pool or zone that leaves a router without sessions.
func (v *validation) checkPeerNodes(field string, c *Cluster, p BGPPeer) {
	selectsNode := func(p BGPPeer) bool {
		return slices.ContainsFunc(c.Hosts, func(h Host) bool { return c.ConnectsTo(h, p) })
	}
	switch {
	case p.Pool != "" && p.Zone != "":
		v.reject(field+".zone", "either pool or zone", "both are set")
	case p.Pool != "" && !selectsNode(p):
		v.reject(field+".pool", "the pool of at least one node", "no node is in the pool %q", p.Pool)
	case p.Zone != "" && !selectsNode(p):
		v.reject(field+".zone", "the label "+ZoneLabel+" of at least one node", "no node is in the zone %q", p.Zone)
	}
}

func (v *validation) checkHoldTime(field, value string) {
	if value == "" {
		return
	}
	if hold, valid := v.duration(field, value, 3*time.Second, 4*time.Minute); valid && hold%time.Second != 0 {
		v.reject(field, "whole seconds", "%s has a fraction of a second", value)
	}
}
