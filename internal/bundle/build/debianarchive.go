package build

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle/debian"
)

// dependencyLists holds, for each layer of a distribution, the packages that it needs besides those in its recipe. A
// name with a suffix, such as "libatomic1:arm64", applies to that architecture only.
//
// The lists have a file of their own because the distribution's file is part of its cache key: a change there collects
// newer packages, which restarts services.
type dependencyLists map[string][]string

func (d *Distribution) dependenciesFile() string {
	return strings.TrimSuffix(d.file, ".yaml") + ".dependencies.yaml"
}

// of returns the dependencies of a layer on an architecture.
func (l dependencyLists) of(layer, arch string) (names []string) {
	for _, item := range l[layer] {
		if name, only, limited := strings.Cut(item, ":"); !limited || only == arch {
			names = append(names, name)
		}
	}
	return names
}

// archiveReader downloads packages without apt. It takes dependencies from fixed lists.
type archiveReader struct {
	archive      debian.Archive
	arch         string
	dependencies dependencyLists
	packages     map[string]debian.Package
}

// openArchive looks up all packages of a distribution's layers in Debian's repository, and returns a reader that can
// download them. Layers that need dependencies must be listed in the distribution's dependencies file.
func openArchive(ctx context.Context, a debian.Archive, d *Distribution, arch string) (*archiveReader, error) {
	if a.Client == nil {
		return nil, errors.New("apt has no Debian sources on this machine, and no other source is configured")
	}

	r := &archiveReader{archive: a, arch: arch}
	var names []string
	for _, layer := range d.layerNames() {
		recipe := d.recipe(layer)
		needsDependencies := len(recipe.Packages) > 0 // unlike the packages in recipe.Alone

		// Read the dependencies file on first use. It need not exist if no layer needs dependencies.
		if needsDependencies && r.dependencies == nil {
			if err := readYAML(d.dependenciesFile(), &r.dependencies); err != nil {
				return nil, err
			}
		}
		if _, listed := r.dependencies[layer]; needsDependencies && !listed {
			return nil, invalid("%s: expected a list of dependencies for %s", d.dependenciesFile(), layer)
		}
		names = slices.Concat(names, recipe.Alone, recipe.Packages, r.dependencies.of(layer, arch))
	}

	var err error
	r.packages, err = a.Find(ctx, d.Release, arch, names)
	return r, err
}

func (r *archiveReader) fetch(ctx context.Context, layer string, packages []string) ([]string, error) {
	return r.fetchWithoutDependencies(ctx, slices.Concat(packages, r.dependencies.of(layer, r.arch)))
}

func (r *archiveReader) fetchWithoutDependencies(ctx context.Context, packages []string) ([]string, error) {
	// The order decides between packages that have the same directory, so it must be that of apt's NAME_VERSION files.
	names := slices.SortedFunc(slices.Values(packages), func(a, b string) int { return strings.Compare(a+"_", b+"_") })
	var list []debian.Package
	for _, name := range slices.Compact(names) {
		list = append(list, r.packages[name])
	}
	return r.archive.Download(ctx, list)
}
