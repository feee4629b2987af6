package plan

import (
	"maps"
	"slices"
)

// ByHost is an index of steps by their host. It points into the indexed slice, because a copy of all steps takes tens
// of megabytes in a large cluster.
type ByHost struct{ steps map[string][]*Step }

// IndexByHost returns an index of the steps.
func IndexByHost(steps []Step) ByHost {
	index := ByHost{map[string][]*Step{}}
	for i := range steps {
		s := &steps[i]
		index.steps[s.Host] = append(index.steps[s.Host], s)
	}
	return index
}

// Hosts returns the sorted names of the hosts that have steps.
func (b ByHost) Hosts() []string { return slices.Sorted(maps.Keys(b.steps)) }

// Of returns a copy of a host's steps, in their original order.
func (b ByHost) Of(host string) []Step {
	steps := make([]Step, len(b.steps[host]))
	for i, s := range b.steps[host] {
		steps[i] = *s
	}
	return steps
}
