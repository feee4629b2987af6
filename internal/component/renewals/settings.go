package renewals

import (
	"errors"
	"net"
	"slices"
	"strconv"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/host/renewal"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// settings returns the renewal settings for a host. They omit anything that is valid for only one apply, because the
// next apply would then change them.
func settings(in component.Context, h v1alpha1.Host, from []plan.Step, granted permissions) (
	s renewal.Settings, failed error,
) {
	encoded := func(e resource.Encoded, err error) resource.Encoded {
		failed = errors.Join(failed, err)
		return e
	}
	s.Host = h.Name

	// Go backward, so that the kubelet restarts last. Otherwise it would start Pods that are then stopped again.
	for _, step := range slices.Backward(from) {
		var leaves []resource.ID
		restarts := false
		for _, r := range step.Resources {
			if certified(r) {
				leaves = append(leaves, r.ID())
				s.Certificates = append(s.Certificates, encoded(resource.Encode(anyStage(r))))
			} else if reader := readerOf(r, leaves); reader != nil {
				restarts = true
				s.Readers = append(s.Readers, encoded(resource.Encode(reader)))
			}

			if own, ok := r.(credential.Certificate); ok && !hasKeys(h) && own.Request.CommonName == h.Name {
				if !slices.Contains(own.Request.DNSNames, registry.PeerName) {
					s.Identities = append(s.Identities, own.Path)
				} else if !in.Cluster.HasAnyMember(h) {
					s.Identities = append(s.Identities, own.Path)
					s.AsRegistry = true
				}
			}
		}

		// skip registries: they are only reloaded, and replication may lag for other reasons
		for _, p := range step.Ensures {
			if _, ofManifest := p.(resource.Follower); restarts && !ofManifest && step.Group != cluster.RegistryHosts {
				s.Probes = append(s.Probes, encoded(resource.Encode(p)))
			}
		}
	}

	if hasKeys(h) {
		s.Lock = lock(in.Cluster)
		s.Grants = granted.grants
		s.Sources = granted.sources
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

// anyStage returns a certificate resource without the state of a CA rotation. The timer uses whichever CAs the host has
// when it runs.
func anyStage(r resource.Resource) resource.Resource {
	switch r := r.(type) {
	case credential.Certificate:
		r.Request.Trust = ""
		r.Request.Chain = ""
		return r
	case credential.Kubeconfig:
		r.Request.Trust = ""
		r.Request.Chain = ""
		return r
	case credential.KubeletIdentity:
		r.Request.Trust = ""
		r.Request.Chain = ""
		return r
	}
	return r
}

// readerOf returns r if any of the certificates in leaves triggers it, and nil otherwise. A unit is returned with only
// those certificates as restart triggers.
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
		// Pods are stopped first only during upgrades
		u.RestartOn = by
		u.EndFirst = nil
		return u
	}
	return r
}

// lock returns the settings of the renewal lock in etcd. It uses the API server's etcd credentials, which every control
// plane node has.
func lock(c *cluster.Cluster) *renewal.Lock {
	const key = "/kubewright/renewal/lock"
	if x := c.Etcd.External; x.Wanted() { // the cluster may have no permissions outside its prefix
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
