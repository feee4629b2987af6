package etcd

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/credential"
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
