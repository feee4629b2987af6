package renewal

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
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
		plane := controlPlane(t)
		h := newHost(t, c.wants)
		h.apply(c.shows)
		h.Signers = etcdHost(t, plane).Signers
		h.Identities = []string{c.shows.Path}
		h.AsRegistry = true
		plane.Grants["e1"][own.ID().String()] = own.Request
		check(t, plane.runAt(250*day))
		if err := h.runAt(250 * day); h.upToDate() != c.renewed {
			t.Errorf("requesting %s with identity %s: renewed %v, %v", c.wants.Path, c.shows.Path, h.upToDate(), err)
		}
	}
}
