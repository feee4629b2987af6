package build

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle"
)

// layer unpacks the packages of a recipe and stores them as an image layer.
func (a apt) layer(ctx context.Context, store *bundle.Store, r LayerRecipe) (osLayer, error) {
	entries, packages, err := a.unpack(ctx, r)
	if err != nil {
		return osLayer{}, err
	}
	if len(r.Files) > 0 {
		s, err := selectFiles(entries, r.Files)
		if err != nil {
			return osLayer{}, err
		}
		return putSelected(store, s.taken, packages)
	}
	l, err := putLayer(store, entries)
	return osLayer{l, packages}, err
}

// hostLayer stores the layer of a host image, which holds selected files from its packages.
func (a apt) hostLayer(ctx context.Context, store *bundle.Store, r HostImageRecipe) (osLayer, error) {
	entries, packages, err := a.unpack(ctx, LayerRecipe{Packages: r.Packages})
	if err != nil {
		return osLayer{}, err
	}
	if entries, err = r.choose(entries); err != nil {
		return osLayer{}, err
	}
	if err := r.relink(ctx, a.tools, a.dir, entries); err != nil {
		return osLayer{}, err
	}
	return putSelected(store, entries, packages)
}

// putSelected stores a subset of package files as a layer, and lists only the packages that contributed a file.
func putSelected(store *bundle.Store, entries map[string]entry, packages []string) (osLayer, error) {
	used := map[string]bool{}
	for _, e := range entries {
		used[e.from] = true
	}
	l, err := putLayer(store, entries)
	return osLayer{l, slices.DeleteFunc(packages, func(p string) bool { return !used[strings.Fields(p)[0]] })}, err
}

// unpack returns the files of the recipe's packages, without documentation and with the files that their maintainer
// scripts would create. It also returns the packages, as in "nftables 1.0.6-2+deb12u2".
func (a apt) unpack(ctx context.Context, r LayerRecipe) (map[string]entry, []string, error) {
	files, err := a.fetchAlone(ctx, r.Alone)
	if err != nil {
		return nil, nil, err
	}
	if len(r.Packages) > 0 {
		more, err := a.fetch(ctx, r.Packages)
		if err != nil {
			return nil, nil, err
		}
		files = append(files, more...)
	}
	entries := map[string]entry{}
	var caFiles, packages []string
	for _, f := range files {
		p, err := readPackage(ctx, f)
		if err != nil {
			return nil, nil, err
		}
		packages = append(packages, p.name+" "+p.Version)
		err = eachFile(ctx, f, func(h *tar.Header, content io.Reader) error {
			name := merged(path.Clean(h.Name))
			if name == "." || excludedFromImage(name, h.Typeflag) {
				return nil
			}
			switch h.Typeflag {
			case tar.TypeDir:
				if _, linked := mergedDirs[name]; !linked {
					entries[name] = entry{dir: true, mode: h.Mode & 0o7777}
				}
			case tar.TypeSymlink:
				entries[name] = entry{link: h.Linkname}
			case tar.TypeLink:
				entries[name] = entries[merged(path.Clean(h.Linkname))]
			case tar.TypeReg:
				b, err := io.ReadAll(content)
				if err != nil {
					return err
				}
				entries[name] = entry{mode: h.Mode & 0o7777, content: b, from: p.name}
				if strings.HasPrefix(name, "usr/share/ca-certificates/") && strings.HasSuffix(name, ".crt") {
					caFiles = append(caFiles, name)
				}
			}
			return nil
		})
		if err != nil {
			return nil, nil, err
		}
	}
	addGeneratedFiles(entries, caFiles)
	return entries, packages, nil
}

// mergedDirs are the merged-/usr symlinks of Debian 12 and later. Packages still use the old paths.
var mergedDirs = map[string]string{"bin": "usr/bin", "sbin": "usr/sbin", "lib": "usr/lib", "lib64": "usr/lib64"}

// merged translates an old-style path, such as bin/sh, to its merged-/usr location.
func merged(name string) string {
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

// addGeneratedFiles adds the files that the packages' maintainer scripts would create on a host.
func addGeneratedFiles(entries map[string]entry, caFiles []string) {
	for dir, to := range mergedDirs {
		entries[dir] = entry{link: to}
		entries[to] = entry{dir: true, mode: 0o755}
	}
	if len(caFiles) > 0 { // update-ca-certificates
		slices.Sort(caFiles)
		var all []byte
		for _, name := range caFiles {
			all = append(append(all, bytes.TrimSpace(entries[name].content)...), '\n')
		}
		entries["etc/ssl/certs/ca-certificates.crt"] = entry{mode: 0o644, content: all}
	}
	if _, ok := entries["etc/debian_version"]; ok { // base-files and base-passwd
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
