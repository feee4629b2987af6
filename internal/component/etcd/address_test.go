package etcd

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

func TestPeerCertificateHasTheSourceAddress(t *testing.T) {
	c := load(t, three, "")
	for has, more := range map[string]string{
		"10.0.0.11/24":               "",
		"10.0.0.11/24 10.0.0.100/24": "", // a virtual IP is not permanent
		"192.0.2.1/24 10.0.0.11/24":  "",
		"10.0.0.5/24 10.0.0.11/24":   " 10.0.0.5",
		"10.0.0.5/24 10.0.0.11/32":   " 10.0.0.5",
		"10.0.0.5/24 10.0.0.6/24":    "",
	} {
		var card facts.Interface
		for p := range strings.FieldsSeq(has) {
			card.Addresses = append(card.Addresses, netip.MustParsePrefix(p))
		}
		in := component.Context{Cluster: c, Hosts: map[string]facts.Host{"cp1": {Interfaces: []facts.Interface{card}}}}
		peer := certificates(in, c.MainEtcd(), c.Hosts[0])[1].(credential.Certificate)
		if got := fmt.Sprint(peer.Request.Addresses); got != "[10.0.0.11 127.0.0.1 ::1"+more+"]" {
			t.Errorf("with addresses %s, %s covers %s", has, peer.Path, got)
		}
	}
}

func TestPeerCertificateHasTheIPv6SourceAddresses(t *testing.T) {
	card := facts.Interface{Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.11/24"),
		netip.MustParsePrefix("fd00::11/64")}}
	for _, a := range []string{"fd00::bb", "fd00::11", "fd00::12", "fd00::10", "fd00::aa"} {
		card.IPv6Sources.Stable = append(card.IPv6Sources.Stable, netip.MustParseAddr(a))
	}

	for hosts, want := range map[string]string{
		three: "[10.0.0.11 127.0.0.1 ::1]",
		`
- {name: "cp[1-3]", address: "fd00::[11-13]", roles: [control-plane, worker]}
endpoint: {kind: keepalived, address: "fd00::10"}
network: {podRanges: ["fd01::/56"], serviceRanges: ["fd02::/112"]}
`: "[fd00::11 127.0.0.1 ::1 fd00::aa fd00::bb]",
	} {
		c := load(t, hosts, "")
		in := component.Context{Cluster: c, Hosts: map[string]facts.Host{"cp1": {Interfaces: []facts.Interface{card}}}}
		peer := certificates(in, c.MainEtcd(), c.Hosts[0])[1].(credential.Certificate)
		if got := fmt.Sprint(peer.Request.Addresses); got != want {
			t.Errorf("the peer certificate covers %s, want %s", got, want)
		}
	}
}
