package build

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Optional is a component that is included in a bundle only on request.
type Optional struct {
	Version
	// Distributions lists the distributions whose layers only this component needs. They are not collected for bundles
	// without the component.
	Distributions []string `json:"distributions"`
}

// offered returns the sorted names of the release's optional components.
func (r Release) offered() []string { return slices.Sorted(maps.Keys(r.Optional)) }

// chooseOptional returns the optional components for a new bundle, given the values of --with and --without. stored
// lists the optional components of the bundle that is being replaced. They are kept unless --without names them,
// because clusters may depend on them.
func (r Release) chooseOptional(stored, with, without []string) ([]string, error) {
	var chosen []string
	names := slices.Concat(stored, with, without)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		_, offered := r.Optional[name]
		removed := slices.Contains(without, name)
		switch {
		case !offered && !slices.Contains(stored, name):
			return nil, invalid("unknown optional component %q: Kubernetes %s offers %s", name, r.Kubernetes,
				cmp.Or(strings.Join(r.offered(), ", "), "none"))
		case removed && slices.Contains(with, name):
			return nil, invalid("%s is given with both --with and --without: remove one", name)
		case removed: // leave it out, even if the release no longer offers it
		case !offered:
			return nil, invalid("the stored bundle for Kubernetes %s has the optional component %[2]q, which "+
				"distro/ does not declare: build with the kubewright version that created it, or with --without "+
				"%[2]q", r.Kubernetes, name)
		default:
			chosen = append(chosen, name)
		}
	}
	return chosen, nil
}

// with returns a copy of the release in which the named optional components are regular components.
func (r Release) with(names []string) Release {
	components := maps.Collect(maps.All(r.Components))
	distributions := slices.Clone(r.Distributions)
	for _, name := range names {
		components[name] = r.Optional[name].Version
		for _, d := range r.Optional[name].Distributions {
			if !slices.Contains(distributions, d) {
				distributions = append(distributions, d)
			}
		}
	}

	r.Components = components
	r.Distributions = distributions
	return r
}
