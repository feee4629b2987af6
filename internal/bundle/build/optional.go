package build

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Optional is a component that a bundle has only on request.
type Optional struct {
	Version
	// Distributions have the layers that only its images need. They are not collected for bundles without it.
	Distributions []string `json:"distributions"`
}

// offered are the names of all optional components of a release.
func (r Release) offered() []string { return slices.Sorted(maps.Keys(r.Optional)) }

// chooseOptional decides which optional components a bundle gets. It keeps those held by the bundle that it replaces,
// since clusters may depend on them.
func (r Release) chooseOptional(held, with, without []string) ([]string, error) {
	var chosen []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(held, with, without)))) {
		_, offered := r.Optional[name]
		removed := slices.Contains(without, name)
		switch {
		case !offered && !slices.Contains(held, name):
			return nil, invalid("unknown optional component %q: Kubernetes %s has %s", name, r.Kubernetes,
				cmp.Or(strings.Join(r.offered(), ", "), "none"))
		case removed && slices.Contains(with, name):
			return nil, invalid("both --with and --without name %s: leave one out", name)
		case removed:
		case !offered:
			return nil, invalid("the store's bundle of Kubernetes %s has the optional component %[2]q, which distro "+
				"does not declare: build with the kubewright that made it, or with --without %[2]q", r.Kubernetes, name)
		default:
			chosen = append(chosen, name)
		}
	}
	return chosen, nil
}

// with is the release with some of its optional components among the others.
func (r Release) with(names []string) Release {
	components, distributions := maps.Collect(maps.All(r.Components)), slices.Clone(r.Distributions)
	for _, name := range names {
		components[name] = r.Optional[name].Version
		for _, d := range r.Optional[name].Distributions {
			if !slices.Contains(distributions, d) {
				distributions = append(distributions, d)
			}
		}
	}
	r.Components, r.Distributions = components, distributions
	return r
}
