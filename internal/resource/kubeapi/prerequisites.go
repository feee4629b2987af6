package kubeapi

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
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
		ready, noPlugin, initialized = ready || n.Ready, noPlugin || n.LacksPlugin(), initialized || !n.Uninitialized
	}
	return Prerequisites{
		Plugin:          p.Plugin && noPlugin && !ready,
		CloudController: p.CloudController && len(nodes) > 0 && !initialized,
	}
}

// holdBack reports whether the Pods are waiting for the user to install a prerequisite. If any Pod was scheduled, the
// prerequisites were once present, and their absence is an outage.
func (p Prerequisites) holdBack(nodes, pods []unstructured.Unstructured) bool {
	if !p.Any() || slices.ContainsFunc(pods, func(pod unstructured.Unstructured) bool {
		on, _, _ := unstructured.NestedString(pod.Object, "spec", "nodeName")
		return on != ""
	}) {
		return false
	}
	var found []NodeFound
	for _, n := range nodes {
		found = append(found, nodeFound(&n))
	}
	return p.Missing(found).Any()
}
