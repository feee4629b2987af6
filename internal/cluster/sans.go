package cluster

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// SANs records the owner of each name and address in the cluster. One CA signs both kubelet and API server
// certificates, so a kubelet could impersonate anything that its certificate names.
type SANs struct {
	// reserved holds the owners of the SANs that the cluster uses to reach a host or the API. listed holds the owners
	// of the hosts' other SANs, which hosts behind the same NAT may share.
	reserved, listed map[string]string
}

const theAPI = "the API"

// SANsOf returns the subject alternative names (SANs) of a cluster and their owners. An owner is a host or the API. A
// SAN is "reserved" if the cluster uses it to reach its owner, and only "listed" if it is an extra SAN of a host.
func SANsOf(c *Cluster) SANs {
	s := SANs{reserved: map[string]string{}, listed: map[string]string{}}
	assign := func(owners map[string]string, owner string, sans ...string) {
		for _, san := range sans {
			owners[canonicalSAN(san)] = owner
		}
	}

	// A later assignment of a SAN replaces an earlier one. apiServer.extraSANs comes first, so that a worker keeps its
	// name or address even if the user also lists it there, for example for a proxy on that worker.
	assign(s.reserved, theAPI, c.Cluster.APIServer.ExtraSANs...)
	reserve := func(h v1alpha1.Host) { assign(s.reserved, h.Name, append([]string{h.Name}, h.InternalAddresses...)...) }
	for _, h := range c.Hosts {
		reserve(h)
		assign(s.listed, h.Name, extraSANs(h)...)
	}

	// The names and addresses at which clients reach the API take precedence over those of workers.
	assign(s.reserved, theAPI, "kubernetes", "kubernetes.default", "kubernetes.default.svc",
		"kubernetes.default.svc."+c.Network.DNSDomain)
	assign(s.reserved, theAPI, c.EndpointNames()...)
	for _, a := range c.ServiceAddress(1) { // the kubernetes Service
		assign(s.reserved, theAPI, a.String())
	}

	for _, h := range c.With(v1alpha1.ControlPlane) {
		assign(s.reserved, theAPI, h.Address)
	}

	// Control plane nodes come last, so that they keep their names and internal addresses.
	for _, h := range c.With(v1alpha1.ControlPlane) {
		reserve(h)
	}
	return s
}

// Reserved reports whether the cluster uses a name or address to reach the API or a host.
func (s SANs) Reserved(san string) bool { return s.reserved[canonicalSAN(san)] != "" }

// extraSANs returns the names and addresses of a host other than its name and internal addresses.
func extraSANs(h v1alpha1.Host) []string { return append([]string{h.Address}, h.KubeletSANs...) }

// canonicalSAN normalizes a SAN, so that spellings which TLS clients treat as equal compare equal.
func canonicalSAN(san string) string {
	if a, err := netip.ParseAddr(san); err == nil {
		return a.Unmap().String()
	}
	return strings.TrimSuffix(strings.ToLower(san), ".")
}

// ConflictingOwner returns the owner of a name or address that h must not use: another host's name, or "the API". It
// returns "" if h has the SAN already or may be given it.
func (s SANs) ConflictingOwner(h v1alpha1.Host, san string) string {
	san = canonicalSAN(san)
	switch owner := s.reserved[san]; {
	case owner == h.Name, owner == theAPI && slices.Contains(h.Roles, v1alpha1.ControlPlane):
		return ""
	case owner != "":
		return owner
	case slices.ContainsFunc(extraSANs(h), func(own string) bool { return canonicalSAN(own) == san }):
		return ""
	}
	return s.listed[san]
}

// Approved returns the names and addresses that the cluster file gives a host. They include the public address, which a
// cloud controller manager may pass to the kubelet. The addresses in the Node object are not trusted, because the
// kubelet can set them itself.
func (s SANs) Approved(h v1alpha1.Host) (names, addresses []string) {
	names = []string{} // the approver's inventory shows [], not null
	for _, san := range slices.Concat([]string{h.Name}, h.InternalAddresses, extraSANs(h)) {
		if s.ConflictingOwner(h, san) != "" {
			continue
		}
		// The host's name counts as a name even if it looks like an IP address.
		if a, err := netip.ParseAddr(san); err != nil || san == h.Name {
			names = append(names, san)
		} else {
			addresses = append(addresses, a.String())
		}
	}

	slices.Sort(names)
	slices.Sort(addresses)
	return slices.Compact(names), slices.Compact(addresses)
}
