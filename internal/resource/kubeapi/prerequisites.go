package kubeapi

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Prerequisites are what the user installs into a new cluster. Until then its nodes take no ordinary Pods.
type Prerequisites struct {
	Plugin          bool `json:"plugin,omitempty"`
	CloudController bool `json:"cloudController,omitempty"`
}

// Any says whether there is one.
func (p Prerequisites) Any() bool { return p.Plugin || p.CloudController }

// Missing are those that no node has. One that only some nodes lack is installed, and fails there.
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

// holdBack says whether Pods wait for the user. If one was scheduled, all was there once: that is an outage.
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
