package status

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/bgp"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

var testRouter = netip.MustParseAddr("192.0.2.1")

// newBGPWorld returns a cluster whose nodes have sessions with testRouter, except for those in down.
func newBGPWorld(t *testing.T, state bgp.State, down ...string) *world {
	w := newWorld(t)
	w.cluster.Addons.LoadBalancer = v1alpha1.ServiceLoadBalancer{Addresses: []string{"203.0.113.0/28"},
		BGPPeers: []v1alpha1.BGPPeer{{Address: testRouter.String()}}}
	w.services.Add(kubehealth.LoadBalancersReport{}.ID(), kubehealth.LoadBalancers{}, nil)
	w.services.Add(bgp.Report{}.ID(), state, nil)

	w.bgpSessions = map[string]resource.Found{}
	for _, h := range w.cluster.Hosts {
		session := bgpsession.Session{Router: testRouter}
		if slices.Contains(down, h.Name) {
			session.Down = "no connection"
		}
		var found resource.Found
		found.Add(bgpsession.Report{}.ID(), []bgpsession.Session{session}, nil)
		w.bgpSessions[h.Name] = found
	}
	return w
}

func announcedBy(nodes ...string) bgp.State {
	address := bgp.Address{IP: netip.MustParseAddr("203.0.113.1"), Service: "default/web"}
	for _, node := range nodes {
		address.Announcements = append(address.Announcements,
			bgp.Announcement{Node: node, Peers: []string{bgp.PeerName(testRouter)}})
	}
	return bgp.State{Addresses: []bgp.Address{address}}
}

func TestAddressNeedsAnAnnouncementOverAnEstablishedSession(t *testing.T) {
	const down, unannounced = "the BGP session with 192.0.2.1 is down: no connection",
		"no node announces 203.0.113.1 (Service default/web) over BGP: "
	newBGPWorld(t, announcedBy("w1", "w2")).findsOnly(t, true)
	newBGPWorld(t, announcedBy("w1", "w2"), "w1").findsOnly(t, true, down)
	newBGPWorld(t, announcedBy("w1"), "w1").findsOnly(t, false, unannounced+"the sessions of w1 are down", down)
	newBGPWorld(t, announcedBy()).findsOnly(t, false, unannounced+"no speaker offers it to a router")

	otherPool := announcedBy()
	otherPool.Addresses[0].IP = netip.MustParseAddr("198.51.100.1")
	newBGPWorld(t, otherPool).findsOnly(t, true)
}

func TestServiceWithoutEndpointsFailsStatusButNoRun(t *testing.T) {
	state := announcedBy()
	state.Addresses[0].NoEndpoints = true
	w := newBGPWorld(t, state)
	w.findsOnly(t, false, "the Service has no ready endpoint")
	if problems := w.look().Problems["bgp"]; len(problems) > 0 {
		t.Errorf("the check that fails runs has the problems %v; want none", problems)
	}
}

func TestUnobservedBGPIsUnknown(t *testing.T) {
	var failed resource.Found
	failed.Add(bgpsession.Report{}.ID(), nil, errors.New("timed out"))
	w := newBGPWorld(t, announcedBy("w1"))
	w.bgpSessions["w1"] = failed
	if got := w.look().Verdict(); got != Unknown {
		t.Errorf("Verdict() = %s without the sessions of the only announcing node; want unknown", got)
	}

	w = newBGPWorld(t, announcedBy("w1"))
	w.services = resource.Found{}
	if got := w.look().Verdict(); got != Unknown {
		t.Errorf("Verdict() = %s without the announcements; want unknown", got)
	}

	silent := newBGPWorld(t, announcedBy("w1")).look().WithSilentHosts([]string{"w1"}).BGP
	for _, s := range silent.Sessions {
		if (s.State == Unknown) != (s.Node == "w1") {
			t.Errorf("the session of %s is %s after w1 has gone silent", s.Node, s.State)
		}
	}
	if got := silent.Addresses[0].State; got != Unknown {
		t.Errorf("the address is %s after its node has gone silent; want unknown", got)
	}
}

func TestBGPFaultsFromOtherTools(t *testing.T) {
	state := announcedBy("w1")
	state.CalicoPeers = []bgp.CalicoPeer{{Name: "other", Router: testRouter.Next()}, {Name: "rack", Router: testRouter}}
	w := newBGPWorld(t, state)
	w.nodes[len(w.nodes)-1].Withdrawn = true
	w.findsOnly(t, false, "Calico already peers with 192.0.2.1 (its BGPPeer rack)",
		"the node is uncordoned, but its BGP routes are still withdrawn")
}
