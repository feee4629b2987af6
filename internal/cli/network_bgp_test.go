package cli

import (
	"cmp"
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestRouterMustBeChosenAmongSeveral(t *testing.T) {
	peers := []v1alpha1.BGPPeer{{Address: "192.0.2.1"}, {Address: "192.0.2.2"}}
	for _, c := range []struct {
		peers      int
		flag, want string
	}{
		{0, "", "the cluster file lists no router; add one to addons.loadBalancer.bgpPeers"},
		{1, "", "192.0.2.1"},
		{1, "192.0.2.2", "choose a router with --router: 192.0.2.1"},
		{2, "", "choose a router with --router: 192.0.2.1, 192.0.2.2"},
		{2, "192.0.2.2", "192.0.2.2"},
	} {
		peer, err := chooseRouter(peers[:c.peers], c.flag)
		if got := cmp.Or(peer.Address, fmt.Sprint(err)); got != c.want {
			t.Errorf("chooseRouter(%d peers, %q) = %s; want %s", c.peers, c.flag, got, c.want)
		}
	}
}
