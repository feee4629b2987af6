package status

import (
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
)

const restoreRoutes = `Run "kubewright apply" to restart flannel, which restores the routes`

// routeCounts returns the number of flannel's routes on a node. It is empty unless flannel uses direct routing and has
// started on the node.
func (v *statusData) routeCounts(node string) (counts podnetwork.RouteCounts) {
	if v.hosts[node].Kubernetes.Flannel {
		_ = v.found[node].Get(podnetwork.FlannelRoutesReport{}, &counts) // usually not requested
	}
	return counts
}

// addFlannelRouteFindings reports the nodes that have lost flannel's direct routes, even if they run no Pod yet.
func (v *statusData) addFlannelRouteFindings(f *findingList) {
	peers := network.FlannelPeers(v.cluster, v.hosts)
	for _, h := range v.cluster.Nodes() {
		if v.routeCounts(h.Name).Lost(peers) {
			f.fail(condition.FlannelRoutesMissing, h.Name,
				"flannel's direct routes to the Pods on other nodes are "+
					"missing; a restart of the network service removes them", restoreRoutes)
		}
	}
}

// withoutRoutes returns the node at either end of a failed probe that has lost flannel's direct routes, or "".
func (v *statusData) withoutRoutes(node string, m MissedTarget) string {
	if m.Kind != PodTarget {
		return ""
	}
	peers := network.FlannelPeers(v.cluster, v.hosts)
	for _, name := range []string{node, m.Node} {
		if v.routeCounts(name).Lost(peers) {
			return name
		}
	}
	return ""
}
