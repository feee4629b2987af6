package source

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Records holds the entries that earlier applies stored. A record counts only while its host has the same node
// address, so a replacement at another address inherits nothing.
type Records []facts.Signer

// Recorded returns the records of the reachable control plane nodes. Other hosts are not trusted for information about
// anything but themselves.
func Recorded(c *cluster.Cluster, observed map[string]facts.Host) (records Records) {
	for _, plane := range c.With(v1alpha1.ControlPlane) {
		records = append(records, observed[plane.Name].Signer)
	}
	return records
}

// sources returns the source addresses that any control plane has recorded for h.
func (r Records) sources(h v1alpha1.Host) (list []netip.Addr) {
	for _, signer := range r {
		if recorded := signer.Sources[h.Name]; len(recorded) > 0 && recorded[0] == nodeAddress(h) {
			for _, a := range recorded {
				list = append(list, canonical(a))
			}
		}
	}
	return list
}

// unrestricted reports whether h has grants but no recorded source addresses, because the grants predate that record.
func (r Records) unrestricted(h v1alpha1.Host) bool {
	granted := false
	for _, signer := range r {
		if _, restricted := signer.Sources[h.Name]; restricted {
			return false
		}
		for _, grant := range signer.Grants[h.Name] {
			granted = granted || slices.Contains(grant.Addresses, nodeAddress(h))
		}
	}
	return granted
}

// Certified returns the addresses for a certificate of an unreachable host: the recorded addresses if they extend the
// configured ones, and the configured ones otherwise.
func (r Records) Certified(host, id string, configured []netip.Addr) []netip.Addr {
	for _, signer := range r {
		recorded := signer.Grants[host][id].Addresses
		if n := len(configured); n > 0 && len(recorded) > n && slices.Equal(recorded[:n], configured) {
			return recorded
		}
	}
	return configured
}

func nodeAddress(h v1alpha1.Host) netip.Addr {
	a, _ := netip.ParseAddr(cluster.NodeAddress(h)) // no record contains the zero value
	return canonical(a)
}
