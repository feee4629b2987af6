package build

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// unpackPackages unpacks packages of a Debian release for the target architecture into dir, without their dependencies
// and documentation, for use as a compiler's sysroot. It returns the packages, as in "libseccomp-dev 2.5.4-1".
func (b *builder) unpackPackages(ctx context.Context, release string, names []string, dir string) ([]string, error) {
	temp, err := b.store.TempDir()
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(temp) }()

	// Describe the packages as a distribution with one layer, which the code for image layers can download and unpack.
	const layer = "sysroot"
	d := &Distribution{Release: release, Layers: map[string]LayerRecipe{layer: {Alone: names}}}
	from, err := b.downloader(ctx, d, temp)
	if err != nil {
		return nil, err
	}
	entries, packages, err := layerFiles(ctx, from, d, layer)
	if err != nil {
		return nil, err
	}
	return lists.Map(packages, layerPackage.String), writeTree(dir, entries)
}

// writeTree writes entries below dir. It makes absolute symlinks relative, so that they do not lead to local files.
func writeTree(dir string, entries map[string]entry) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()

	entries = withParents(entries)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		switch e := entries[name]; {
		case e.dir:
			err = root.MkdirAll(name, 0o755)
		case path.IsAbs(e.link):
			upToRoot := strings.Repeat("../", strings.Count(name, "/"))
			err = root.Symlink(upToRoot+strings.TrimPrefix(e.link, "/"), name)
		case e.link != "":
			err = root.Symlink(e.link, name)
		default:
			err = root.WriteFile(name, e.content, fs.FileMode(e.mode).Perm())
		}
		if err != nil {
			return err
		}
	}
	return nil
}
