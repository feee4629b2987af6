package bgpsession

import (
	"net/netip"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

var source = netip.MustParseAddr("192.0.2.21")

func connected(segments int, silence time.Duration) measure.Server {
	return measure.Server{Source: source, Connections: []measure.Connection{{Segments: segments, Silence: silence}}}
}

func TestOnlyRecentKeepalivesProveASession(t *testing.T) {
	for want, server := range map[string]measure.Server{
		"": connected(2, 9*time.Second),
		"the router has sent no keepalive within the hold time of 9s": connected(50, 10*time.Second),
		"the router has not accepted the session":                     connected(1, 0),
		"there is no connection from 192.0.2.21 to TCP port 179":      {Source: source},
		"the node has no route to the router":                         {},
	} {
		if got := whyDown(server, 9*time.Second); got != want {
			t.Errorf("whyDown(%+v) = %q; want %q", server, got, want)
		}
	}
}

func TestConnectedNeedsOneSession(t *testing.T) {
	second := netip.MustParseAddrPort("192.0.2.2:179")
	probe := Connected{Routers: []Router{{Address: netip.MustParseAddr("192.0.2.1"), HoldTime: time.Minute},
		{Address: second.Addr(), HoldTime: time.Minute}}}
	for silence, wantFault := range map[time.Duration]bool{time.Second: false, time.Hour: true} {
		m := hosttest.New("m1", nil)
		m.SetMeasured(hosttest.Measured{Servers: map[netip.AddrPort]measure.Server{second: connected(5, silence)}})
		if fault, err := probe.Check(t.Context(), m.Env(nil)); err != nil || fault.Failed() != wantFault {
			t.Errorf("Check() = %v, %v after a silence of %s; want a fault: %t", fault, err, silence, wantFault)
		}
	}
}
