package clusterobjects

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// SANs records the owner of each name and address in the cluster. One CA signs both kubelet and API server
// certificates, so a kubelet could impersonate anything that its certificate names.
type SANs struct {
	// reserved holds the owners of the SANs that the cluster uses to reach a host or the API. listed holds the owners
	// of the hosts' other SANs, which hosts behind the same NAT may share.
	reserved, listed map[string]string
}

const theAPI = "the API"

// SANsOf returns the SANs of a cluster and their owners.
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
		give(s.listed, h.Name, extraSANs(h)...)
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

// Reserved reports whether the cluster uses a name or address to reach the API or a host.
func (s SANs) Reserved(san string) bool { return s.reserved[canonical(san)] != "" }

// extraSANs returns the names and addresses of a host other than its name and internal addresses.
func extraSANs(h v1alpha1.Host) []string { return append([]string{h.Address}, h.KubeletSANs...) }

// canonical normalizes a SAN, so that spellings which TLS clients treat as equal compare equal.
func canonical(san string) string {
	if a, err := netip.ParseAddr(san); err == nil {
		return a.Unmap().String()
	}
	return strings.TrimSuffix(strings.ToLower(san), ".")
}

// ConflictingOwner returns the owner of a name or address that h must not use: another host's name, or "the API". It
// returns "" if h has the SAN already or may be given it.
func (s SANs) ConflictingOwner(h v1alpha1.Host, san string) string {
	san = canonical(san)
	switch owner := s.reserved[san]; {
	case owner == h.Name, owner == theAPI && slices.Contains(h.Roles, v1alpha1.ControlPlane):
		return ""
	case owner != "":
		return owner
	case slices.ContainsFunc(extraSANs(h), func(own string) bool { return canonical(own) == san }):
		return ""
	}
	return s.listed[san]
}

// Approved returns the SANs that the approver allows for the kubelet on h.
func (s SANs) Approved(h v1alpha1.Host) []string {
	n := nodeOf(h, s)
	return slices.Concat(n.DNSNames, n.Addresses)
}
