package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// TrustedNodes returns the nodes for a Pod whose token must not reach a worker, and the node affinity that selects
// them. The Pod stays pending until they are labeled (PlanesAreNodes). Standalone control plane hosts run no such Pods,
// so it then returns all nodes and no affinity.
func TrustedNodes(c *cluster.Cluster) (nodes []v1alpha1.Host, nodeAffinity any) {
	if c.ControlPlane.Standalone {
		return c.Nodes(), nil
	}

	term := map[string]any{"matchExpressions": []any{map[string]any{"key": cluster.ControlPlaneRole,
		"operator": "Exists"}}}
	return c.With(v1alpha1.ControlPlane), map[string]any{
		"requiredDuringSchedulingIgnoredDuringExecution": map[string]any{"nodeSelectorTerms": []any{term}}}
}
