package preflight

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
	var smallest plan.Finding
	least := 0
	most := 0
	for _, h := range c.Nodes() {
		a, _ := netip.ParseAddr(cluster.NodeAddress(h))
		mtu := hosts[h.Name].MTUOf(a)
		if mtu == 0 {
			continue
		}

		fits := mtu - network.PodOverhead(c)
		most = max(most, fits)
		if least == 0 || fits < least {
			name, _, _ := hosts[h.Name].InterfaceOf(a)
			least = fits
			smallest = plan.Finding{Reason: condition.MTUMismatch, Host: h.Name,
				Message: fmt.Sprintf("%s has an MTU of %d, which is too small for the largest Pod packets", name, mtu),
				Remedy:  fmt.Sprintf("Increase the interface's MTU, or set network.mtu: %d in the cluster file", fits)}
		}
	}

	if c.Network.MTU > 0 {
		most = c.Network.MTU
	}
	if least == 0 || least >= most || c.Network.Plugin == v1alpha1.NoPlugin {
		return nil
	}
	return []plan.Finding{smallest}
}
