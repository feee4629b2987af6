package engine

import (
	"net/netip"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// shareAddresses returns the address on which each host serves the bundle to the others. It is empty if the cluster
// file turns sharing off.
func shareAddresses(c *cluster.Cluster) map[string]netip.AddrPort {
	if !c.SharesBundle() {
		return nil
	}
	addresses := map[string]netip.AddrPort{}
	for _, h := range c.Hosts {
		if ip, err := netip.ParseAddr(cluster.NodeAddress(h)); err == nil {
			addresses[h.Name] = netip.AddrPortFrom(ip, v1alpha1.SharePort)
		}
	}
	return addresses
}
