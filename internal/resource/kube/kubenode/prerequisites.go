package kubenode

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Prerequisites are the components that the user must install in a new cluster before its nodes accept ordinary Pods.
type Prerequisites struct {
	Plugin          bool `json:"plugin,omitempty"`
	CloudController bool `json:"cloudController,omitempty"`
}

// Any reports whether there is at least one prerequisite.
func (p Prerequisites) Any() bool { return p.Plugin || p.CloudController }

// Missing returns the prerequisites that no node has. If only some nodes lack one, it is installed but failing on those
// nodes.
func (p Prerequisites) Missing(nodes []NodeFound) Prerequisites {
	var ready, noPlugin, initialized bool
	for _, n := range nodes {
		ready = ready || n.Ready
		noPlugin = noPlugin || n.LacksPlugin()
		initialized = initialized || !n.Uninitialized
	}
	return Prerequisites{
		Plugin:          p.Plugin && noPlugin && !ready,
		CloudController: p.CloudController && len(nodes) > 0 && !initialized,
	}
}

// HoldBack reports whether the Pods are waiting for the user to install a prerequisite. If any Pod was scheduled, the
// prerequisites were once present, and their absence is an outage.
func (p Prerequisites) HoldBack(nodes []*corev1.Node, pods []*corev1.Pod) bool {
	if !p.Any() || slices.ContainsFunc(pods, func(pod *corev1.Pod) bool { return pod.Spec.NodeName != "" }) {
		return false
	}
	return p.MissingOn(nodes).Any()
}

// MissingOn is like Missing for Node objects.
func (p Prerequisites) MissingOn(nodes []*corev1.Node) Prerequisites {
	return p.Missing(lists.Map(nodes, nodeFound))
}
