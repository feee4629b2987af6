package clusterobjects

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// SANs knows whose names and addresses are. One CA signs for kubelets and API servers, so a kubelet could pass for
// whatever its certificate names.
type SANs struct {
	// reserved are those by which the cluster finds a host or the API; listed are the others that hosts have, which
	// those behind one NAT may share.
	reserved, listed map[string]string
}

const theAPI = "the API"

// SANsOf are those of a cluster.
func SANsOf(c *cluster.Cluster) SANs {
	s := SANs{map[string]string{}, map[string]string{}}
	give := func(in map[string]string, to string, sans ...string) {
		for _, san := range sans {
			in[canonical(san)] = to
		}
	}
	// Later entries win: the API's over a worker's, and a control plane keeps its own. A worker keeps an entry that the
	// operator also lists in apiServer.extraSANs, as for a proxy on that worker.
	give(s.reserved, theAPI, c.Cluster.APIServer.ExtraSANs...)
	reserve := func(h v1alpha1.Host) { give(s.reserved, h.Name, append([]string{h.Name}, h.InternalAddresses...)...) }
	for _, h := range c.Hosts {
		reserve(h)
		give(s.listed, h.Name, further(h)...)
	}
	give(s.reserved, theAPI, "kubernetes", "kubernetes.default", "kubernetes.default.svc",
		"kubernetes.default.svc."+c.Network.DNSDomain)
	give(s.reserved, theAPI, c.EndpointNames()...)
	for _, a := range c.ServiceAddress(1) {
		give(s.reserved, theAPI, a.String())
	}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		give(s.reserved, theAPI, h.Address)
	}
	for _, h := range c.With(v1alpha1.ControlPlane) {
		reserve(h)
	}
	return s
}

// Reserved reports whether the cluster finds the API or a host by a name or an address.
func (s SANs) Reserved(san string) bool { return s.reserved[canonical(san)] != "" }

// further are the names and addresses of a host besides its name and its internal addresses.
func further(h v1alpha1.Host) []string { return append([]string{h.Address}, h.KubeletSANs...) }

// canonical is one spelling for all that TLS clients take to be the same.
func canonical(san string) string {
	if a, err := netip.ParseAddr(san); err == nil {
		return a.Unmap().String()
	}
	return strings.TrimSuffix(strings.ToLower(san), ".")
}

// Other is who has a name or an address that a host must not have: another host, or "the API". It is empty of those
// that the host has, or may be given.
func (s SANs) Other(h v1alpha1.Host, san string) string {
	san = canonical(san)
	switch owner := s.reserved[san]; {
	case owner == h.Name, owner == theAPI && slices.Contains(h.Roles, v1alpha1.ControlPlane):
		return ""
	case owner != "":
		return owner
	case slices.ContainsFunc(further(h), func(own string) bool { return canonical(own) == san }):
		return ""
	}
	return s.listed[san]
}

// Approved are those that the approver allows the kubelet of a host.
func (s SANs) Approved(h v1alpha1.Host) []string {
	n := nodeOf(h, s)
	return slices.Concat(n.DNSNames, n.Addresses)
}
