package status

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/bgp"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// BGPStatus describes how the addresses of LoadBalancer Services are announced to routers.
type BGPStatus struct {
	Sessions  []BGPSessionStatus `json:"sessions"`
	Addresses []BGPAddressStatus `json:"addresses"`
	// Why is the reason why the addresses could not be listed.
	Why string `json:"why,omitempty"`
}

// BGPSessionStatus is the state of a node's session with a router, as that node sees it.
type BGPSessionStatus struct {
	Node   string     `json:"node"`
	Router netip.Addr `json:"router"`
	Result
}

// BGPAddressStatus is the state of an address. It is healthy if a node announces it over an established session.
type BGPAddressStatus struct {
	Address netip.Addr `json:"address"`
	Service string     `json:"service"`
	// Nodes lists the nodes that are known to announce it.
	Nodes []string `json:"nodes"`
	Result
}

// bgpSessionReports returns the report on its sessions for each reachable node that has routers.
func (v *statusData) bgpSessionReports() map[string][]resource.Report {
	reports := map[string][]resource.Report{}
	for _, h := range v.cluster.Hosts {
		if peers := v.cluster.BGPPeersOf(h); len(peers) > 0 && v.unreachable(h.Name) == "" {
			reports[h.Name] = []resource.Report{bgpsession.Report{Routers: bgpsession.Routers(peers)}}
		}
	}
	return reports
}

// bgpState returns what the API knows about BGP, or the reason why that is unknown.
func (v *statusData) bgpState() (state bgp.State, why string) {
	if v.apiHost == "" {
		return state, "no API server is available"
	}
	why = v.services.Get(bgp.Report{}, &state)
	return state, why
}

// bgpStatus returns nil if the cluster file lists no routers.
func (v *statusData) bgpStatus() *BGPStatus {
	balancer := v.cluster.Addons.LoadBalancer
	if !balancer.UsesBGP() {
		return nil
	}

	state, why := v.bgpState()
	s := &BGPStatus{Sessions: []BGPSessionStatus{}, Addresses: []BGPAddressStatus{}, Why: why}
	sessions := map[bgpSessionKey]Health{}
	for _, h := range v.cluster.Hosts {
		for _, peer := range v.cluster.BGPPeersOf(h) {
			result := v.bgpSession(h.Name, peer.Router())
			s.Sessions = append(s.Sessions, BGPSessionStatus{Node: h.Name, Router: peer.Router(), Result: result})
			sessions[bgpSessionKey{h.Name, bgp.PeerName(peer.Router())}] = result.State
		}
	}

	pool := balancer.Pool()
	for _, a := range state.Addresses {
		if pool.Contains(a.IP) { // the user may have further pools
			s.Addresses = append(s.Addresses, judgeAddress(a, sessions))
		}
	}
	return s
}

func (v *statusData) bgpSession(node string, router netip.Addr) Result {
	if why := v.unreachable(node); why != "" {
		return unknownResult(why)
	}
	var sessions []bgpsession.Session
	if why := v.bgpSessions[node].Get(bgpsession.Report{}, &sessions); why != "" {
		return unknownResult(why)
	}

	switch session, found := lists.Find(sessions, func(s bgpsession.Session) bool { return s.Router == router }); {
	case !found:
		return unknownResult("the node did not report the session")
	case session.Down != "":
		return unhealthyResult(condition.BGPSessionDown, session.Down)
	}
	return Result{State: Healthy}
}

// bgpSessionKey identifies a session by its node and the name of its BGPPeer object.
type bgpSessionKey struct{ node, peer string }

// judgeAddress combines what speakers intend to announce with the state of their sessions. Neither is evidence alone.
func judgeAddress(a bgp.Address, sessions map[bgpSessionKey]Health) BGPAddressStatus {
	nodes := map[Health][]string{}
	for _, announcement := range a.Announcements {
		for _, peer := range announcement.Peers {
			if state, listed := sessions[bgpSessionKey{announcement.Node, peer}]; listed {
				nodes[state] = append(nodes[state], announcement.Node)
			}
		}
	}
	names := func(state Health) []string {
		slices.Sort(nodes[state])
		return append([]string{}, slices.Compact(slices.Clone(nodes[state]))...)
	}

	s := BGPAddressStatus{Address: a.IP, Service: a.Service, Nodes: names(Healthy)}
	switch {
	case len(s.Nodes) > 0:
		s.Result = Result{State: Healthy}
	case len(nodes[Unknown]) > 0:
		s.Result = unknownResult("the sessions of " + words.Join(names(Unknown), maxListed) + " are unknown")
	case len(nodes[Unhealthy]) > 0:
		s.Result = unhealthyResult(condition.BGPSessionDown,
			"the sessions of "+words.Join(names(Unhealthy), maxListed)+" are down")
	case a.NoEndpoints:
		s.Result = unhealthyResult(condition.NoReadyReplica, "the Service has no ready endpoint")
	default:
		s.Result = unhealthyResult(condition.NotAnnounced, "no speaker offers it to a router")
	}
	return s
}

// addBGPFindings reports the addresses that are not announced although their Services have endpoints, and the causes.
func (c *checker) addBGPFindings() {
	s := c.parts.BGP
	if s == nil {
		return
	}
	c.addCalicoPeerFindings()
	c.addBGPSessionFindings(s.Sessions)

	if s.Why != "" && c.apiHost != "" { // otherwise addAPIFindings reports the cause
		c.fail(condition.NotChecked, "", "could not check BGP announcements: "+s.Why, "Run the command again")
	}
	faulty := lists.Filter(s.Addresses,
		func(a BGPAddressStatus) bool { return a.State != Healthy && a.Reason != condition.NoReadyReplica })
	addEach(c, condition.NotAnnounced, "addresses are not known to be announced", faulty, c.addAddressFinding)
}

// addUnservedAddressFindings reports the addresses that are not announced because their Services have no endpoints.
func (c *checker) addUnservedAddressFindings() {
	if c.parts.BGP == nil {
		return
	}
	unserved := lists.Filter(c.parts.BGP.Addresses,
		func(a BGPAddressStatus) bool { return a.Reason == condition.NoReadyReplica })
	addEach(c, condition.NotAnnounced, "addresses have no ready endpoint", unserved, c.addAddressFinding)
}

func (c *checker) addAddressFinding(a BGPAddressStatus) {
	subject := fmt.Sprintf("%s (Service %s)", a.Address, a.Service)
	if a.State == Unknown {
		c.fail(condition.NotChecked, "", "could not check whether "+subject+" is announced over BGP: "+a.Why,
			"Run the command again when these nodes are reachable")
		return
	}

	remedy := `Apply the cluster file, and uncordon drained nodes with "kubewright node uncordon". With ` +
		"externalTrafficPolicy Local, a Pod of the Service must run on a node that has a router"
	switch a.Reason {
	case condition.BGPSessionDown:
		remedy = bgpsession.Remedy
	case condition.NoReadyReplica:
		remedy = "Start a Pod of the Service, or delete the Service"
	}
	c.fail(condition.NotAnnounced, "", "no node announces "+subject+" over BGP: "+a.Why, remedy)
}

// addBGPSessionFindings only warns, because other sessions may carry the traffic, and a router learns of a new node
// only after it has joined.
func (c *checker) addBGPSessionFindings(sessions []BGPSessionStatus) {
	faulty := lists.Filter(sessions,
		func(s BGPSessionStatus) bool { return s.State != Healthy && c.unreachable(s.Node) == "" })
	addEach(c, condition.BGPSessionDown, "BGP sessions are not known to be up", faulty, func(s BGPSessionStatus) {
		if s.State == Unknown {
			c.warn(condition.NotChecked, s.Node,
				fmt.Sprintf("could not check the BGP session with %s: %s", s.Router, s.Why), "Run the command again")
			return
		}
		c.warn(s.Reason, s.Node, fmt.Sprintf("the BGP session with %s is down: %s", s.Router, s.Why), bgpsession.Remedy)
	})

	for _, n := range c.apiNodes() {
		if n.Withdrawn && !n.Cordoned {
			c.warn(condition.NotAnnounced, n.Name, "the node is uncordoned, but its BGP routes are still withdrawn",
				fmt.Sprintf("Run \"kubewright node uncordon %s\"", n.Name))
		}
	}
}

// addCalicoPeerFindings reports the routers that Calico uses too. A session of Calico would pass for MetalLB's.
func (c *checker) addCalicoPeerFindings() {
	state, _ := c.bgpState() // addBGPFindings reports the error
	for _, calico := range state.CalicoPeers {
		sameRouter := func(p v1alpha1.BGPPeer) bool { return p.Router() == calico.Router }
		if slices.ContainsFunc(c.cluster.Addons.LoadBalancer.BGPPeers, sameRouter) {
			c.fail(condition.BGPSessionDown, "", calico.Conflict(), bgp.CalicoRemedy)
		}
	}
}

// expired returns a copy in which all addresses, and the sessions of the silent hosts, are unknown.
func (s *BGPStatus) expired(silent map[string]bool, why string) *BGPStatus {
	if s == nil {
		return nil
	}
	sessions := lists.Map(s.Sessions, func(session BGPSessionStatus) BGPSessionStatus {
		if silent[session.Node] {
			session.Result = unknownResult(why)
		}
		return session
	})
	addresses := lists.Map(s.Addresses, func(a BGPAddressStatus) BGPAddressStatus {
		return BGPAddressStatus{Address: a.Address, Service: a.Service, Nodes: []string{}, Result: unknownResult(why)}
	})
	return &BGPStatus{Sessions: sessions, Addresses: addresses, Why: s.Why}
}
