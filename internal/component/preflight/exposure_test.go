package preflight_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/preflight"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestPublicPodNetworkWarnsAboutNewNodes(t *testing.T) {
	const routed = "network: {flannel: {backend: host-gw}}"
	for _, c := range []struct {
		file, addresses, cluster, want string
		hasNftables                    bool
	}{
		{addresses: "203.0.113.1", hasNftables: true},
		{addresses: "203.0.113.1", hasNftables: true, file: routed, want: "the network plugin's ports on cp1"},
		{addresses: "10.0.0.11 100.64.0.1 198.18.0.1 2001:db8::1"},
		{addresses: "203.0.113.1", want: "8472/udp on cp1 (203.0.113.1)"},
		{addresses: "203.0.113.1", cluster: "id"},
		{addresses: "203.0.113.1 10.0.0.11", want: "set internalAddresses: cp1 has 10.0.0.11"},
		{addresses: "10.0.0.11 203.0.113.1", want: "8472/udp on cp1 (203.0.113.1)"},
		{addresses: "10.0.0.11 203.0.113.1", file: routed},
		{addresses: "203.0.113.1", file: "network: {plugin: none}", want: "the network plugin's ports on cp1"},
	} {
		spec := clustertest.Addressed(t, c.file)
		addresses := strings.Fields(c.addresses)
		spec.Hosts[0].InternalAddresses = addresses[:1]
		got := preflight.PublicPodNetwork(spec, map[string]facts.Host{"cp1": {NoNftables: !c.hasNftables,
			Identity: facts.Identity{Cluster: c.cluster}, Addresses: lists.Map(addresses, netip.MustParseAddr)}})
		if (len(got) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("PublicPodNetwork() for %+v = %v; want a finding with %q (none if empty)", c, got, c.want)
		}
	}
}
