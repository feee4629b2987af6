package cluster

import (
	"net/netip"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// PodFamilyAddresses returns a host's first internal address in the IP family of each Pod CIDR, in the order of the
// CIDRs. It omits a family in which the host has no known address.
func (c *Cluster) PodFamilyAddresses(h v1alpha1.Host) (list []netip.Addr) {
	for _, r := range c.Network.PodRanges {
		pods, _ := netip.ParsePrefix(r) // validation reports errors
		for _, text := range h.InternalAddresses {
			if a, err := netip.ParseAddr(text); err == nil && a.Is4() == pods.Addr().Is4() {
				list = append(list, a)
				break
			}
		}
	}
	return list
}
