package build

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/debian"
)

// repository downloads and stores the packages for hosts, with their dependencies. It returns them with the layer that
// holds their repository metadata.
func (a apt) repository(ctx context.Context, store *bundle.Store, d *Distribution,
	reportStep func(string)) ([]hostPackage, Layer, error) {
	reportStep("downloading packages for hosts")
	const noLayer = "" // these packages are for hosts, not for an image
	files, err := a.fetch(ctx, noLayer, d.Hosts)
	if err != nil {
		return nil, Layer{}, err
	}

	repository := filepath.Join(a.dir, "repository")
	var stored []hostPackage
	for i, f := range files {
		reportStep(fmt.Sprintf("storing packages for hosts, %d of %d", i+1, len(files)))
		p, err := storePackage(ctx, store, f, filepath.Join(repository, "pool"))
		if err != nil {
			return nil, Layer{}, err
		}
		stored = append(stored, p)
	}

	reportStep("generating the repository metadata")
	metadata, err := a.describe(ctx, store, d, repository)
	return stored, metadata, err
}

// storePackage adds a package to the store and hard-links it into the repository's pool.
func storePackage(ctx context.Context, store *bundle.Store, file, pool string) (p hostPackage, err error) {
	err = withDeb(ctx, file, func(d *debian.Deb) (err error) {
		// Debian omits the epoch, such as "1:", from file names.
		_, fileVersion, hasEpoch := strings.Cut(d.Version, ":")
		if !hasEpoch {
			fileVersion = d.Version
		}
		p = hostPackage{File: d.Name + "_" + fileVersion + "_" + d.Architecture + ".deb", Version: d.Version,
			MediaType: bundle.DebianPackageLayer, Source: bundle.DebianSource + d.Source}
		p.Licences, err = d.Licences()
		return err
	})
	if err != nil {
		return p, err
	}

	if err := os.MkdirAll(pool, 0o755); err != nil {
		return p, err
	}
	if err := os.Link(file, filepath.Join(pool, p.File)); err != nil {
		return p, err
	}

	r, err := os.Open(file)
	if err != nil {
		return p, err
	}
	defer r.Close()

	p.Digest, p.Size, err = store.Put(r)
	return p, err
}

// hostConfig is an apt configuration that uses only the bundle's repository and ignores the host's own configuration,
// without modifying it. It also prevents packages from starting or enabling their services, by putting no-op versions
// of the tools that do so first in PATH.
const hostConfig = `// Use: APT_CONFIG=%[1]s/apt.conf apt-get update && APT_CONFIG=%[1]s/apt.conf apt-get install PACKAGE…
Dir::Etc::SourceList "%[1]s/sources.list";
Dir::Etc::SourceParts "/dev/null";
Dir::Etc::Main "/dev/null";
Dir::Etc::Parts "/dev/null";
Dir::Etc::Preferences "/dev/null";
Dir::Etc::PreferencesParts "/dev/null";
Dir::State::Lists "%[1]s/lists";
Dir::Cache::pkgcache "";
Dir::Cache::srcpkgcache "";
APT::Install-Recommends "false";
Acquire::Languages "none";
DPkg::Path "%[1]s/no-start:/usr/sbin:/usr/bin:/sbin:/bin";
DPkg::Options { "--force-confdef"; "--force-confold"; };
`

// noStart is a no-op replacement for the tools that start or enable services during package installation.
const noStart = `#!/bin/sh
# Services of packages are started and enabled by who wants them, not by their installation.
exit 0
`

// describe generates the repository's package lists with apt-ftparchive and stores them with the configuration that a
// host needs. The lists are unsigned, because the bundle's digests already protect them.
func (a apt) describe(ctx context.Context, store *bundle.Store, d *Distribution, repository string) (Layer, error) {
	packages, err := a.run(ctx, repository, "apt-ftparchive", "packages", "pool")
	if err != nil {
		return Layer{}, err
	}
	if err := os.WriteFile(filepath.Join(repository, "Packages"), packages, 0o600); err != nil {
		return Layer{}, err
	}

	release, err := a.run(ctx, repository, "apt-ftparchive",
		"-o", "APT::FTPArchive::Release::Origin=Kubewright",
		"-o", "APT::FTPArchive::Release::Label="+d.name,
		"-o", "APT::FTPArchive::Release::Codename="+d.Release,
		"-o", "APT::FTPArchive::Release::Architectures="+a.tools.goarch,
		"release", ".")
	if err != nil {
		return Layer{}, err
	}

	// Keep the build time out of the result. Debian's tools require a date, so use the Unix epoch.
	release = regexp.MustCompile(`(?m)^Date: .*$`).ReplaceAll(release, []byte("Date: Thu, 01 Jan 1970 00:00:00 UTC"))
	inPackagesDir := func(name string) string { return strings.TrimPrefix(path.Join(bundle.PackagesDir, name), "/") }
	return putLayer(store, map[string]entry{
		inPackagesDir("Packages"): {mode: 0o644, content: packages},
		inPackagesDir("Release"):  {mode: 0o644, content: release},
		inPackagesDir("sources.list"): {mode: 0o644, content: fmt.Appendf(nil, "deb [trusted=yes] file:%s ./\n",
			bundle.PackagesDir)},
		inPackagesDir("apt.conf"): {mode: 0o644, content: fmt.Appendf(nil, hostConfig, bundle.PackagesDir)},

		inPackagesDir("lists/partial"): {dir: true, mode: 0o755},

		// These scripts replace the commands with which a package would start its services during installation.
		inPackagesDir("no-start/invoke-rc.d"):        {mode: 0o755, content: []byte(noStart)},
		inPackagesDir("no-start/deb-systemd-invoke"): {mode: 0o755, content: []byte(noStart)},
		inPackagesDir("no-start/deb-systemd-helper"): {mode: 0o755, content: []byte(noStart)},
		inPackagesDir("no-start/update-rc.d"):        {mode: 0o755, content: []byte(noStart)},
	})
}
