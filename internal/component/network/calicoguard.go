package network

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// calicoGuard says what it costs a cluster with Pods that Calico comes, goes or changes.
func calicoGuard(in component.Context) []plan.Finding {
	n := in.Cluster.Network
	var had *facts.Calico
	joined := false
	for _, h := range in.Answered(in.Cluster.Nodes()) {
		if k := in.Hosts[h.Name].Kubernetes; k.Joined {
			joined, had = true, cmp.Or(had, k.Calico)
		}
	}
	routed := had != nil && len(had.BlockSizes) > 0
	switch {
	case !joined || !in.Running:
	case routed != (n.Plugin == v1alpha1.Calico):
		return []plan.Finding{{Blocks: true,
			Message: fmt.Sprintf("network.plugin cannot become %s while Pods run: Calico does not take addresses "+
				"from the Pod CIDRs of nodes, as the other plugins do", n.Plugin),
			Remedy: "Change it back. For NetworkPolicies beside flannel or routed, set network.policy: true",
			Loss:   "Pods do not reach each other until you have restarted every node"}}
	case routed:
		for _, cidr := range slices.Sorted(maps.Keys(had.BlockSizes)) {
			if size := had.BlockSizes[cidr]; size != blockSizes(n)[cidr] {
				return []plan.Finding{{Blocks: true,
					Message: fmt.Sprintf("Calico has handed out %s in blocks of /%d: neither can be changed", cidr, size),
					Remedy:  "Change network.podRanges and the block size in network.calico back"}}
			}
		}
		if kind, _ := n.Calico.Tunnel(); kind != had.Tunnel {
			return []plan.Finding{{Careful: true, Message: fmt.Sprintf("the encapsulation changes from %s to %s on all "+
				"nodes at once: Pods do not reach other nodes for some seconds, and %s. Reboot the nodes one by one "+
				"afterwards: some old routes stay until then", had.Tunnel, kind, Hint(in.Cluster))}}
		}
	case n.Policy && had == nil:
		return []plan.Finding{{Careful: true, Message: "NetworkPolicies take effect (network.policy): " + evictions}}
	case n.Plugin == v1alpha1.NoPlugin && had != nil:
		return []plan.Finding{{Careful: true,
			Message: "NetworkPolicies lose their effect: re-create all Pods once your own plugin is installed"}}
	case !n.Policy && had != nil:
		return []plan.Finding{{Careful: true, Message: "NetworkPolicies lose their effect (network.policy): " + evictions}}
	}
	return nil
}

const evictions = "all Pods without hostNetwork are evicted, node by node and as their budgets allow, and lose " +
	"their emptyDir volumes"
