package cluster

import (
	"slices"
)

// HandlerLabel returns the label that is "true" on the nodes with a runtime handler.
func HandlerLabel(handler string) string { return "runtime.kubewright.dev/" + handler }

// RuntimeHandlers returns the sorted names of the runtime handlers of the cluster and of all pools, even empty ones.
func (c *Cluster) RuntimeHandlers() (names []string) {
	for _, p := range c.Scopes {
		for _, h := range p.Runtime.Handlers {
			names = append(names, h.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
