// Package bgpsession observes a node's BGP sessions in its kernel's TCP sockets. MetalLB's own metrics are no evidence:
// its native mode has no hold timer, and reports a session to a dead router as up until TCP gives up. The package does
// not use the Kubernetes API.
package bgpsession

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// port is the TCP port of BGP.
const port = 179

// Remedy is the advice for a session that is down.
const Remedy = `Apply the cluster file, compare the router's configuration with "kubewright network bgp", and check ` +
	`its password. Nodes try again at least every 2 minutes; "kubewright logs NODE speaker" shows their errors`

// Router is a BGP peer of the node.
type Router struct {
	Address  netip.Addr    `json:"address"`
	HoldTime time.Duration `json:"holdTime"`
}

// Routers converts the peers of a cluster file.
func Routers(peers []v1alpha1.BGPPeer) []Router {
	return lists.Map(peers, func(p v1alpha1.BGPPeer) Router { return Router{Address: p.Router(), HoldTime: p.Hold()} })
}

// Session is the state of a node's session with a router.
type Session struct {
	Router netip.Addr `json:"router"`
	// Source is the address from which the node connects. It is invalid if the node has no route to the router.
	Source netip.Addr `json:"source,omitzero"`
	// Multihop is true if the node reaches the router through a gateway.
	Multihop bool `json:"multihop,omitempty"`
	// Down is the reason why the session is not established, or empty if it is.
	Down string `json:"down,omitempty"`
}

// Report observes the sessions of a node. Its result has a Session for each router, in the same order.
type Report struct {
	Routers []Router `json:"routers"`
}

// ID is the same on every host.
func (Report) ID() resource.ID { return resource.ID{Kind: "bgp-sessions", Name: "machine"} }

// Look reads the routes and the sockets.
func (r Report) Look(_ context.Context, env *resource.Env) ([]Session, error) {
	var sessions []Session
	for _, router := range r.Routers {
		server, err := env.Measure.Server(netip.AddrPortFrom(router.Address, port))
		if err != nil {
			return nil, err
		}
		sessions = append(sessions, Session{Router: router.Address, Source: server.Source, Multihop: server.Routed,
			Down: whyDown(server, router.HoldTime)})
	}
	return sessions, nil
}

// isAccepted reports whether a router has accepted a session. It sends its OPEN message before it has accepted the
// node's, so only a second message shows that it has.
func isAccepted(c measure.Connection) bool { return c.Segments >= 2 }

// Accepted returns the routers that have accepted a session of the node, in order.
func Accepted(env *resource.Env) ([]netip.Addr, error) {
	connections, err := env.Measure.Connections(port)
	routers := lists.Map(lists.Filter(connections, isAccepted), func(c measure.Connection) netip.Addr { return c.To })
	slices.SortFunc(routers, netip.Addr.Compare)
	return slices.Compact(routers), err
}

// Overview tells a drain whether a node has routes to withdraw, and which nodes cannot take them over.
type Overview struct {
	// InUse is true if the cluster announces addresses over BGP.
	InUse bool `json:"inUse,omitempty"`
	// WithoutSession lists the reachable nodes that have routers in the cluster file, but no session.
	WithoutSession []string `json:"withoutSession,omitempty"`
}

// OverviewOf summarizes the sessions of the reachable hosts.
func OverviewOf(c *v1alpha1.Cluster, hosts map[string]facts.Host) Overview {
	if !c.Addons.LoadBalancer.UsesBGP() {
		return Overview{}
	}

	overview := Overview{InUse: true}
	for _, h := range c.Hosts {
		f, reachable := hosts[h.Name]
		if reachable && len(f.PodNetwork.BGPRouters) == 0 && len(c.BGPPeersOf(h)) > 0 {
			overview.WithoutSession = append(overview.WithoutSession, h.Name)
		}
	}
	return overview
}

// whyDown returns "" if a connection is an established session, in which the router sends a message at least once per
// hold time.
func whyDown(server measure.Server, holdTime time.Duration) string {
	accepted := lists.Filter(server.Connections, isAccepted)
	alive := func(c measure.Connection) bool { return c.Silence <= holdTime }
	switch {
	case slices.ContainsFunc(accepted, alive):
		return ""
	case len(accepted) > 0:
		return fmt.Sprintf("the router has sent no keepalive within the hold time of %s", holdTime)
	case len(server.Connections) > 0:
		return "the router has not accepted the session"
	case !server.Source.IsValid():
		return "the node has no route to the router"
	}
	return fmt.Sprintf("there is no connection from %s to TCP port %d", server.Source, port)
}

// Connected is a probe that passes if the node has a session with at least one of its routers. It can then take over
// the traffic of another node, and one router that is out of service holds nothing up.
type Connected struct {
	Routers []Router `json:"routers"`
}

// ID is the same on every host.
func (Connected) ID() resource.ID { return resource.ID{Kind: "bgp-connected", Name: "machine"} }

// Check names the fault of each session, unless one is established.
func (p Connected) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	sessions, err := Report(p).Look(ctx, env)
	if err != nil {
		return condition.Condition{}, err
	}

	var faults []string
	for _, s := range sessions {
		if s.Down == "" {
			return condition.Condition{}, nil
		}
		faults = append(faults, s.Router.String()+": "+s.Down)
	}
	return condition.New(condition.BGPSessionDown, "", "no BGP session is established ("+strings.Join(faults, "; ")+
		")"), nil
}

// Escalation returns advice, because only the user can configure the router.
func (Connected) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: `compare the router's configuration with "kubewright network bgp"; if the ` +
		"router is gone or not applied yet, remove it from addons.loadBalancer.bgpPeers"}
}
