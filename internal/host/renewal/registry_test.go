package renewal

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource/credential"
)

func TestRegistryRenewsOnlyItself(t *testing.T) {
	own := credential.Certificate{Path: credential.PKIDir + "/registry",
		Request: request(pki.Kubernetes, "e1", "e1", registry.PeerName)}
	own.Request.Client = false
	kubelet := credential.Certificate{Path: "/kubelet", Request: request(pki.Kubernetes, "e1", "e1")}
	for _, c := range []struct {
		shows, wants credential.Certificate
		renewed      bool
	}{{own, own, true}, {kubelet, own, false}, {own, member("server", "e1"), false}} {
		plane, h := controlPlane(t), newHost(t, c.wants)
		h.apply(c.shows)
		h.Signers, h.Identities, h.AsRegistry = etcdHost(t, plane).Signers, []string{c.shows.Path}, true
		plane.Grants["e1"][own.ID().String()] = own.Request
		check(t, plane.runAt(250*day))
		if err := h.runAt(250 * day); h.upToDate() != c.renewed {
			t.Errorf("requesting %s with identity %s: renewed %v, %v", c.wants.Path, c.shows.Path, h.upToDate(), err)
		}
	}
}
