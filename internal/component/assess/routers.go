package assess

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// DroppedRouters refuses a cluster file that lacks a BGP router with which a node has a session, because the file may
// only be outdated. The history tells MetalLB's routers from Calico's. Routers without sessions are ignored.
func DroppedRouters(c *v1alpha1.Cluster, hosts map[string]facts.Host, log history.Log) []plan.Finding {
	connected := map[netip.Addr]bool{}
	for _, f := range hosts {
		for _, router := range f.PodNetwork.BGPRouters {
			connected[router] = true
		}
	}

	dropped := log.DroppedRouters(c, slices.SortedFunc(maps.Keys(connected), netip.Addr.Compare))
	if len(dropped) == 0 {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error, Reason: condition.RouterRemoval,
		Subject: "addons.loadBalancer.bgpPeers",
		Message: "nodes have BGP sessions with " + words.Join(words.Strings(dropped), 5) +
			", which the cluster file drops",
		Remedy: "Restore " + words.Plural(len(dropped), "the entry", "the entries") +
			`; "kubewright recover-config" prints the last applied file`,
		Loss: "clients that have no other route cannot reach the LoadBalancer Services"}}
}
