package metallb

import (
	"net/netip"
	"testing"

	"github.com/kubewright/kubewright/internal/component/shared/addons/addonstest"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
)

func TestRouterConfigurations(t *testing.T) {
	balancer := addonstest.Input(t, withBGP).Cluster.Addons.LoadBalancer
	for i, name := range []string{"external", "internal"} {
		router := Router{Peer: balancer.BGPPeers[i], Pool: balancer.Pool(), Neighbors: []Neighbor{
			{Node: "w1", Address: netip.MustParseAddr("10.0.0.21")},
			{Node: "w2", Address: netip.MustParseAddr("10.0.1.22"), Multihop: true}}}
		plantest.GoldenText(t, name+".bird", router.BIRD())
		plantest.GoldenText(t, name+".frr", router.FRR())
	}
}
