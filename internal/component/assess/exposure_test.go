package assess_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

// hostWith returns a cluster whose host cp1 has the given addresses, of which the first is its node address, and the
// facts of that host.
func hostWith(t *testing.T, file, addresses string) (*cluster.Cluster, facts.Host) {
	t.Helper()
	spec := clustertest.Addressed(t, file)
	list := strings.Fields(addresses)
	spec.Hosts[0].InternalAddresses = list[:1]
	return spec, facts.Host{Addresses: lists.Map(list, netip.MustParseAddr)}
}

const hostGateway = "network: {flannel: {backend: host-gw}}"

func TestPublicPodNetworkWarnsAboutNewNodes(t *testing.T) {
	for _, c := range []struct{ file, addresses, cluster, want string }{
		{addresses: "203.0.113.1"},
		{addresses: "203.0.113.1", file: hostGateway, want: "the network plugin's ports on cp1 (203.0.113.1)"},
		{addresses: "203.0.113.1", file: hostGateway, cluster: "id"},
		{addresses: "203.0.113.1 10.0.0.11", file: hostGateway, want: "set internalAddresses: cp1 has 10.0.0.11"},
		{addresses: "10.0.0.11 203.0.113.1", file: hostGateway},
		{addresses: "203.0.113.1", file: "network: {plugin: none}", want: "the network plugin's ports on cp1"},
	} {
		spec, f := hostWith(t, c.file, c.addresses)
		f.Identity.Cluster = c.cluster
		got := assess.PublicPodNetwork(spec, map[string]facts.Host{"cp1": f})
		if (len(got) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("PublicPodNetwork() for %+v = %v; want a finding with %q (none if empty)", c, got, c.want)
		}
	}
}

func TestNewPublicNodeNeedsTheVXLANFilter(t *testing.T) {
	for _, c := range []struct {
		file, addresses, cluster string
		hasNftables, refused     bool
	}{
		{addresses: "203.0.113.1", refused: true},
		{addresses: "10.0.0.11 203.0.113.1", refused: true},
		{addresses: "203.0.113.1", hasNftables: true},
		{addresses: "203.0.113.1", cluster: "id"},
		{addresses: "203.0.113.1", file: hostGateway},
		{addresses: "10.0.0.11 100.64.0.1 198.18.0.1 2001:db8::1"},
	} {
		spec, f := hostWith(t, c.file, c.addresses)
		f.Identity.Cluster = c.cluster
		f.NoNftables = !c.hasNftables
		got := assess.UnfilteredPodNetwork(spec, map[string]facts.Host{"cp1": f})
		if (len(got) > 0) != c.refused {
			t.Errorf("UnfilteredPodNetwork() for %+v = %v", c, got)
		}
		for _, finding := range got {
			if !finding.Blocks() || finding.Host != "cp1" || finding.Override().Blocks() {
				t.Errorf("got %+v; want a finding that blocks cp1 until --allow", finding)
			}
		}
	}
}
