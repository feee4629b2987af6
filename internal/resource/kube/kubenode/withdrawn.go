package kubenode

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// WithdrawnLabel keeps a drained node from announcing LoadBalancer addresses over BGP. MetalLB ignores cordons, and
// selects nodes only by label. Every uncordon removes the label.
const WithdrawnLabel = "kubewright.dev/bgp-withdrawn"

// IsWithdrawn reports whether a node has WithdrawnLabel.
func IsWithdrawn(node *corev1.Node) bool {
	_, withdrawn := node.Labels[WithdrawnLabel]
	return withdrawn
}

// SetWithdrawn sets or removes WithdrawnLabel.
func SetWithdrawn(ctx context.Context, c *kube.Client, node *corev1.Node, withdrawn bool) error {
	labels := map[string]any{WithdrawnLabel: nil}
	if withdrawn {
		labels[WithdrawnLabel] = "drained"
	}
	return Patch(ctx, c, node, func(*corev1.Node) map[string]any {
		return map[string]any{"metadata": map[string]any{"labels": labels}}
	})
}

// AnnounceAgain adds the removal of WithdrawnLabel to a merge patch that has metadata, if the node has that label.
func AnnounceAgain(patch map[string]any, live *corev1.Node) {
	if IsWithdrawn(live) {
		patch["metadata"].(map[string]any)["labels"] = map[string]any{WithdrawnLabel: nil}
	}
}

// AnnouncedAgain describes the removal of WithdrawnLabel.
func AnnouncedAgain() resource.Change {
	return resource.Change{What: "BGP routes", Old: "withdrawn", New: "announced"}
}
