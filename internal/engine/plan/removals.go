package plan

import (
	"cmp"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// Removals returns the hosts, applications and other subjects that the plan removes, together with the given ones,
// sorted and without duplicates.
func (p *Plan) Removals(more ...resource.Subject) []resource.Subject {
	all := slices.Clone(more)
	// A departing host counts even if its steps show no change yet, because a later round may run them.
	for _, s := range p.Graph {
		if s.Leaves != "" || s.Resets() {
			all = append(all, resource.Subject{Kind: resource.SubjectHost, Name: cmp.Or(s.Leaves, s.Host)})
		}
	}

	for i := range p.Steps {
		for _, r := range p.Steps[i].Changes {
			for _, c := range r.Changes {
				all = append(all, c.Removes...)
			}
		}
	}

	slices.SortFunc(all, func(a, b resource.Subject) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return slices.Compact(all)
}
