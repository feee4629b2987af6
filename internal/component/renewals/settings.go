package renewals

import (
	"errors"
	"net"
	"slices"
	"strconv"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/registry"
	"github.com/kubewright/kubewright/internal/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// settings are what a host is told. They leave out what holds for one apply only, or the next would change them.
func settings(in component.Context, h v1alpha1.Host, from []plan.Step, granted permissions) (
	s renewal.Settings, failed error,
) {
	encoded := func(e resource.Encoded, err error) resource.Encoded {
		failed = errors.Join(failed, err)
		return e
	}
	s.Host = h.Name
	// Backward, so that the kubelet is last: it would start Pods that are then stopped again.
	for _, step := range slices.Backward(from) {
		var leaves []resource.ID
		restarts := false
		for _, r := range step.Resources {
			if certified(r) {
				leaves = append(leaves, r.ID())
				s.Certificates = append(s.Certificates, encoded(resource.Encode(anyStage(r))))
			} else if reader := readerOf(r, leaves); reader != nil {
				restarts, s.Readers = true, append(s.Readers, encoded(resource.Encode(reader)))
			}
			if own, ok := r.(credential.Certificate); ok && !hasKeys(h) && own.Request.CommonName == h.Name {
				if !slices.Contains(own.Request.DNSNames, registry.PeerName) {
					s.Identities = append(s.Identities, own.Path)
				} else if !in.Cluster.HasAnyMember(h) {
					s.Identities, s.AsRegistry = append(s.Identities, own.Path), true
				}
			}
		}
		for _, p := range step.Ensures { // a registry is only reloaded, and may be behind for reasons of its own
			if _, ofManifest := p.(resource.Follower); restarts && !ofManifest && step.Group != cluster.RegistryHosts {
				s.Probes = append(s.Probes, encoded(resource.EncodeProbe(p)))
			}
		}
	}
	if hasKeys(h) {
		s.Lock, s.Grants, s.Sources = lock(in.Cluster), granted.grants, granted.sources
		s.APIServer = resource.StaticPod{Name: "kube-apiserver"}
		return s, failed
	}
	if own, restricted := granted.sources[h.Name]; restricted {
		s.Sources = source.Addresses{h.Name: own}
	}
	for _, plane := range in.Cluster.With(v1alpha1.ControlPlane) {
		s.Signers = append(s.Signers, net.JoinHostPort(cluster.NodeAddress(plane), strconv.Itoa(v1alpha1.SignerPort)))
	}
	return s, failed
}

// anyStage is a certificate without the stage of a rotation: a timer goes by the CAs that its host has then.
func anyStage(r resource.Resource) resource.Resource {
	switch r := r.(type) {
	case credential.Certificate:
		r.Request.Trust, r.Request.Chain = "", ""
		return r
	case credential.Kubeconfig:
		r.Request.Trust, r.Request.Chain = "", ""
		return r
	case credential.KubeletIdentity:
		r.Request.Trust, r.Request.Chain = "", ""
		return r
	}
	return r
}

// readerOf is a resource as far as some certificates trigger it; nil if none does.
func readerOf(r resource.Resource, leaves []resource.ID) resource.Resource {
	t, ok := r.(resource.Triggered)
	if !ok {
		return nil
	}
	other := func(id resource.ID) bool { return !slices.Contains(leaves, id) }
	by := slices.DeleteFunc(slices.Clone(t.TriggeredBy()), other)
	if len(by) == 0 {
		return nil
	}
	if u, ok := r.(systemd.Unit); ok {
		u.RestartOn, u.EndFirst = by, nil // Pods end first in upgrades only
		return u
	}
	return r
}

// lock is taken with the credentials of the API server, which every control plane has.
func lock(c *cluster.Cluster) *renewal.Lock {
	const key = "/kubewright/renewal/lock"
	if x := c.Etcd.External; x.Wanted() { // the cluster may have no rights outside of its prefix
		return &renewal.Lock{Key: x.Prefix + key, Servers: x.Endpoints, CA: etcdmember.ExternalDir + "/ca.crt",
			Certificate: etcdmember.ExternalDir + "/client"}
	}
	l := &renewal.Lock{Key: key, CA: credential.PKIDir + "/" + pki.Etcd + ".crt",
		Certificate: credential.PKIDir + "/apiserver-etcd-client"}
	e := c.MainEtcd()
	for _, m := range e.Hosts {
		l.Servers = append(l.Servers, e.ClientURL(m))
	}
	return l
}
