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
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// settings returns the settings from which a host's timer renews its certificates. They omit anything that is valid for
// only one apply, because the next apply would otherwise have to rewrite the settings file.
func settings(in component.Context, h v1alpha1.Host, certificateSteps []plan.Step,
	granted permissions) (renewal.Settings, error) {
	builder := settingsBuilder{cluster: in.Cluster, host: h}
	// Go backward, so that the kubelet restarts last. Otherwise it would start Pods that are then stopped again.
	for _, step := range slices.Backward(certificateSteps) {
		builder.addStep(step)
	}

	result := builder.settings
	result.Host = h.Name
	// A host with CA keys signs certificates itself. Other hosts request them from the control plane nodes.
	if hasKeys(h) {
		result.Lock = lock(in.Cluster)
		result.Grants = granted.grants
		result.Sources = granted.sources
		result.CopyHolders = granted.copyHolders
		result.APIServer = resource.StaticPod{Name: "kube-apiserver"}
		return result, builder.err
	}

	if addresses, restricted := granted.sources[h.Name]; restricted {
		result.Sources = source.Addresses{h.Name: addresses}
	}
	for _, plane := range in.Cluster.With(v1alpha1.ControlPlane) {
		result.Signers = append(result.Signers, net.JoinHostPort(cluster.NodeAddress(plane),
			strconv.Itoa(v1alpha1.SignerPort)))
	}
	return result, builder.err
}

// settingsBuilder collects the parts of a host's renewal settings that come from its steps.
type settingsBuilder struct {
	cluster  *cluster.Cluster
	host     v1alpha1.Host
	settings renewal.Settings
	err      error // all encoding errors so far
}

// addStep adds a step's certificates and the resources that read them. If a renewal restarts such a reader, it also
// adds the step's probes.
func (b *settingsBuilder) addStep(step plan.Step) {
	var certificateIDs []resource.ID
	hasReader := false
	for _, r := range step.Resources {
		if certified(r) {
			certificateIDs = append(certificateIDs, r.ID())
			encoded := b.keepError(resource.Encode(withoutRotationState(r)))
			b.settings.Certificates = append(b.settings.Certificates, encoded)
		} else if reader := readerOf(r, certificateIDs); reader != nil {
			hasReader = true
			b.settings.Readers = append(b.settings.Readers, b.keepError(resource.Encode(reader)))
		}
		if certificate, ok := r.(credential.Certificate); ok {
			b.addIdentity(certificate)
		}
	}

	// Omit a registry's probes: a renewal only reloads the registry, and its replication may lag for other reasons.
	if !hasReader || step.Group == cluster.RegistryHosts {
		return
	}
	for _, probe := range step.Ensures {
		// Omit the probes that succeed only once a certain resource is in its desired state.
		if _, followsManifest := probe.(resource.Follower); !followsManifest {
			b.settings.Probes = append(b.settings.Probes, b.keepError(resource.Encode(probe)))
		}
	}
}

// addIdentity adds a certificate in the host's name, with which a host without CA keys authenticates to the signers. A
// registry's certificate is used only on a host without an etcd member.
func (b *settingsBuilder) addIdentity(certificate credential.Certificate) {
	if hasKeys(b.host) || certificate.Request.CommonName != b.host.Name {
		return
	}
	if slices.Contains(certificate.Request.DNSNames, registry.PeerName) {
		if b.cluster.HasAnyMember(b.host) {
			return
		}
		b.settings.AsRegistry = true
	}
	b.settings.Identities = append(b.settings.Identities, certificate.Path)
}

// keepError records the error of resource.Encode and returns its result.
func (b *settingsBuilder) keepError(encoded resource.Encoded, err error) resource.Encoded {
	b.err = errors.Join(b.err, err)
	return encoded
}

// withoutRotationState returns a certificate resource without the CA certificates of the current CA rotation stage.
// The renewal timer then uses whichever CAs the host has when it runs. Other resources are returned unchanged.
func withoutRotationState(r resource.Resource) resource.Resource {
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

// readerOf returns r if r reads any of the certificates, so that a renewal must restart or reload it, and nil
// otherwise. A unit is returned with only those certificates as restart triggers.
func readerOf(r resource.Resource, certificates []resource.ID) resource.Resource {
	triggered, ok := r.(resource.Triggered)
	if !ok {
		return nil
	}

	isUnrelated := func(id resource.ID) bool { return !slices.Contains(certificates, id) }
	triggers := slices.DeleteFunc(slices.Clone(triggered.TriggeredBy()), isUnrelated)
	if len(triggers) == 0 {
		return nil
	}
	if unit, ok := r.(systemd.Unit); ok {
		unit.RestartOn = triggers
		unit.EndFirst = nil // only an upgrade stops static Pods before it restarts the kubelet
		return unit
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
