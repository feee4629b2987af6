package assess

import (
	"fmt"
	"net/netip"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// SmallMTU warns about the node with the smallest MTU if Pods can send larger packets than it carries. The Pod MTU is
// not lowered automatically: one misconfigured node would reconfigure all others, and do so again whenever it is
// unreachable.
func SmallMTU(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	var finding plan.Finding
	smallestPodMTU := 0 // stays 0 if no node's MTU is known
	largestPodMTU := 0
	for _, h := range c.Nodes() {
		address, _ := netip.ParseAddr(cluster.NodeAddress(h))
		mtu := hosts[h.Name].MTUOf(address)
		if mtu == 0 { // unknown
			continue
		}

		podMTU := mtu - network.PodOverhead(c)
		largestPodMTU = max(largestPodMTU, podMTU)
		if smallestPodMTU == 0 || podMTU < smallestPodMTU {
			interfaceName, _, _ := hosts[h.Name].InterfaceOf(address)
			smallestPodMTU = podMTU
			finding = plan.Finding{Reason: condition.MTUMismatch, Host: h.Name,
				Message: fmt.Sprintf("%s has an MTU of %d, which is too small for the largest Pod packets",
					interfaceName, mtu),
				Remedy: fmt.Sprintf("Increase the interface's MTU, or set network.mtu: %d in the cluster file",
					podMTU)}
		}
	}

	if c.Network.MTU > 0 {
		largestPodMTU = c.Network.MTU
	}
	if smallestPodMTU == 0 || smallestPodMTU >= largestPodMTU || c.Network.Plugin == v1alpha1.NoPlugin {
		return nil
	}
	return []plan.Finding{finding}
}
