package build

import (
	"archive/tar"
	"bytes"
	"context"
	"debug/elf"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/debian"
)

// packageLayer downloads and unpacks the packages of the distribution's layer with the given name, and stores their
// files as one layer. It uses dir for temporary files.
func (b *builder) packageLayer(ctx context.Context, from downloader, d *Distribution, name, dir string) (osLayer,
	error) {
	entries, packages, err := layerFiles(ctx, from, d, name)
	if err != nil {
		return osLayer{}, err
	}
	if r, isHostImage := d.hostImage(name); isHostImage {
		if err := r.relink(ctx, b.tools, dir, entries); err != nil {
			return osLayer{}, err
		}
	}

	origins := bundle.PackageOrigins{}
	for _, p := range packages {
		origins[p.String()] = bundle.PackageOrigin{Distribution: d.name, Source: p.source}
	}
	layer, err := putLayer(b.store, entries)
	return osLayer{Layer: layer, Packages: lists.Map(packages, layerPackage.String), Origins: origins}, err
}

// layerFiles downloads and unpacks the packages of the named layer of a distribution. It returns the layer's files by
// path, and the packages that they come from. A missing shared library is an error, unless the layer consists of whole
// packages without their dependencies.
func layerFiles(ctx context.Context, from downloader, d *Distribution, name string) (map[string]entry, []layerPackage,
	error) {
	recipe := d.recipe(name)
	debFiles, err := from.fetchWithoutDependencies(ctx, recipe.Alone)
	if err != nil {
		return nil, nil, err
	}

	if len(recipe.Packages) > 0 {
		withDependencies, err := from.fetch(ctx, name, recipe.Packages)
		if err != nil {
			return nil, nil, err
		}
		debFiles = append(debFiles, withDependencies...)
	}

	entries, packages, err := unpack(ctx, debFiles)
	if err != nil {
		return nil, nil, err
	}
	if err := linkCommands(entries, recipe.Commands); err != nil {
		return nil, nil, err
	}

	// Host images and recipes with Files keep only selected files, and list only the packages that provide them.
	if hostRecipe, isHostImage := d.hostImage(name); isHostImage {
		entries, err = hostRecipe.choose(entries)
		return entries, contributors(entries, packages), err
	}
	if len(recipe.Files) > 0 {
		selected, err := selectFiles(entries, recipe.Files)
		if err != nil {
			return nil, nil, err
		}
		return selected.taken, contributors(selected.taken, packages), nil
	}

	// Other layers keep all files.
	if len(recipe.Packages) > 0 { // dependencies were included, so no library may be missing
		err = checkLibraries(entries)
	}
	return entries, packages, err
}

// linkCommands adds the symlinks of LayerRecipe.Commands to entries.
func linkCommands(entries map[string]entry, commands map[string][]string) error {
	for binary, names := range commands {
		if _, found := entries[binary]; !found {
			return fmt.Errorf("the packages do not contain %s, which is listed under \"commands\"", binary)
		}
		for _, name := range names {
			entries[path.Join(path.Dir(binary), name)] = entry{link: path.Base(binary)}
		}
	}
	return nil
}

// contributors returns the packages that provide a file in entries.
func contributors(entries map[string]entry, packages []layerPackage) []layerPackage {
	used := map[string]bool{}
	for _, e := range entries {
		used[e.from] = true
	}
	return slices.DeleteFunc(packages, func(p layerPackage) bool { return !used[p.name] })
}

// checkLibraries returns an error if an ELF file needs a shared library that is not in entries. It accepts a library
// in any directory, because plugins have search paths of their own.
func checkLibraries(entries map[string]entry) error {
	present := map[string]bool{}
	for name := range entries {
		present[path.Base(name)] = true
	}

	for _, name := range slices.Sorted(maps.Keys(entries)) {
		content := entries[name].content
		if !bytes.HasPrefix(content, []byte(elf.ELFMAG)) {
			continue
		}
		f, err := elf.NewFile(bytes.NewReader(content))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		libraries, err := f.ImportedLibraries()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}

		for _, l := range libraries {
			if !present[l] {
				return fmt.Errorf("%s: %w", name, missingFileError(l))
			}
		}
	}
	return nil
}

// unpack returns the contents of .deb files as layer entries, by path. It omits documentation, and adds the files that
// the maintainer scripts would create. It also returns the names and versions of the packages. The entries stay in
// memory, because the local file system may ignore the case of names.
func unpack(ctx context.Context, debFiles []string) (map[string]entry, []layerPackage, error) {
	entries := map[string]entry{}
	var caFiles []string
	var packages []layerPackage
	for _, f := range debFiles {
		err := withDeb(ctx, f, func(d *debian.Deb) error {
			packages = append(packages, layerPackage{name: d.Name, version: d.Version, source: d.Source})
			return d.EachFile(func(h *tar.Header, content io.Reader) error {
				name := mergedUsrPath(h.Name)
				isCACertificate := h.Typeflag == tar.TypeReg && strings.HasPrefix(name, "usr/share/ca-certificates/") &&
					strings.HasSuffix(name, ".crt")
				if isCACertificate {
					caFiles = append(caFiles, name)
				}
				return addEntry(entries, d.Name, h, content)
			})
		})
		if err != nil {
			return nil, nil, err
		}
	}

	addGeneratedFiles(entries, caFiles)
	return entries, packages, nil
}

// addEntry adds a file of the named package to entries, unless images leave it out.
func addEntry(entries map[string]entry, packageName string, h *tar.Header, content io.Reader) error {
	name := mergedUsrPath(h.Name)
	if name == "." || excludedFromImage(name, h.Typeflag) {
		return nil
	}

	switch h.Typeflag {
	case tar.TypeDir:
		if _, linked := mergedDirs[name]; !linked { // addGeneratedFiles makes these directories symlinks
			entries[name] = entry{dir: true, mode: h.Mode & 0o7777}
		}
	case tar.TypeSymlink:
		entries[name] = entry{link: h.Linkname}
	case tar.TypeLink: // a hard link becomes a copy
		entries[name] = entries[mergedUsrPath(path.Clean(h.Linkname))]
	case tar.TypeReg:
		b := make([]byte, h.Size) // EachFile limits the size
		if _, err := io.ReadFull(content, b); err != nil {
			return err
		}
		entries[name] = entry{mode: h.Mode & 0o7777, content: b, from: packageName}
	}
	return nil
}

// mergedDirs are the merged-/usr symlinks of Debian 12 and later. Packages still use the old paths.
var mergedDirs = map[string]string{"bin": "usr/bin", "sbin": "usr/sbin", "lib": "usr/lib", "lib64": "usr/lib64"}

// mergedUsrPath translates an old-style path, such as bin/sh, to its merged-/usr location.
func mergedUsrPath(name string) string {
	first, rest, below := strings.Cut(name, "/")
	if to, ok := mergedDirs[first]; ok && below {
		return to + "/" + rest
	}
	return name
}

// excludedFromImage reports whether a file is left out of images: documentation other than copyright files,
// translations, logs and caches.
func excludedFromImage(name string, kind byte) bool {
	for _, dir := range []string{"usr/share/doc", "usr/share/man", "usr/share/info", "usr/share/locale",
		"usr/share/lintian", "usr/share/bug", "var/log", "var/cache"} {
		if name == dir || strings.HasPrefix(name, dir+"/") {
			return !(strings.HasPrefix(name, "usr/share/doc/") && path.Base(name) == "copyright" && kind == tar.TypeReg)
		}
	}
	return false
}

// addGeneratedFiles adds the files that the packages' maintainer scripts would create on a host. caFiles lists the
// entries that are CA certificates.
func addGeneratedFiles(entries map[string]entry, caFiles []string) {
	for dir, to := range mergedDirs {
		entries[dir] = entry{link: to}
		entries[to] = entry{dir: true, mode: 0o755}
	}

	// As update-ca-certificates does, concatenate the CA certificates.
	if len(caFiles) > 0 {
		slices.Sort(caFiles)
		var all []byte
		for _, name := range caFiles {
			all = append(append(all, bytes.TrimSpace(entries[name].content)...), '\n')
		}
		entries["etc/ssl/certs/ca-certificates.crt"] = entry{mode: 0o644, content: all}
	}

	// A layer with the package base-files also gets users, groups, name resolution and /tmp.
	if _, hasBaseFiles := entries["etc/debian_version"]; hasBaseFiles {
		for _, f := range []struct{ name, content string }{
			{"etc/passwd",
				"root:x:0:0:root:/root:/sbin/nologin\nnobody:x:65534:65534:nobody:/nonexistent:/sbin/nologin\n" +
					"nonroot:x:65532:65532:nonroot:/home/nonroot:/sbin/nologin\n"},
			{"etc/group", "root:x:0:\nnogroup:x:65534:\nnonroot:x:65532:\n"},
			{"etc/nsswitch.conf", "hosts: files dns\n"},
		} {
			entries[f.name] = entry{mode: 0o644, content: []byte(f.content)}
		}
		entries["tmp"] = entry{dir: true, mode: 0o1777}
	}

	// As update-alternatives does on a host, select the nftables variants of iptables.
	const multi = "usr/sbin/xtables-nft-multi"
	if _, ok := entries[multi]; ok {
		for _, family := range []string{"iptables", "ip6tables"} {
			for _, command := range []string{"", "-save", "-restore"} {
				entries["usr/sbin/"+family+command] = entry{link: path.Base(multi)}
			}
		}
	}
}
