package assess

import (
	"net/netip"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
)

func TestOnlyARouterInUseMustStay(t *testing.T) {
	const applied, other = "192.0.2.1", "192.0.2.2"
	log := history.Log{Additions: []history.Addition{{Revision: 1, Entries: []string{"BGP router " + applied}}}}
	for _, c := range []struct {
		name             string
		sessions, inFile []string
		refused          bool
	}{
		{"the router stays", []string{applied}, []string{applied, other}, false},
		{"the file has no routers", []string{applied}, nil, true},
		{"the address has a typo", []string{applied}, []string{other}, true},
		{"the router has no session", nil, nil, false},
		{"the session is Calico's", []string{other}, nil, false},
	} {
		var file v1alpha1.Cluster
		file.Addons.LoadBalancer.BGPPeers = lists.Map(c.inFile,
			func(address string) v1alpha1.BGPPeer { return v1alpha1.BGPPeer{Address: address} })
		hosts := map[string]facts.Host{"w1": {},
			"w2": {PodNetwork: facts.PodNetwork{BGPRouters: lists.Map(c.sessions, netip.MustParseAddr)}}}

		got := DroppedRouters(&file, hosts, log)
		if refused := len(got) == 1 && got[0].Blocks() && got[0].Overridable(); refused != c.refused {
			t.Errorf("%s: DroppedRouters() = %v; want a refusal: %t", c.name, got, c.refused)
		}
	}
}
