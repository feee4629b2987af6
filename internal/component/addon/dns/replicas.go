package dns

import "github.com/kubewright/kubewright/api/v1alpha1"

// maxReplicas is the highest value of addons.coreDNS.replicas. It also limits scaling.
const maxReplicas = 100

// replicas returns the number of CoreDNS Pods for a cluster with the given number of nodes.
func replicas(settings v1alpha1.CoreDNS, nodes int) int {
	if settings.NodesPerReplica == 0 {
		return settings.Replicas
	}
	scaled := (nodes + settings.NodesPerReplica - 1) / settings.NodesPerReplica
	return max(settings.Replicas, min(scaled, maxReplicas))
}
