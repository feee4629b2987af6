package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kubewright/kubewright/internal/bundle/debian"
)

// DebianSource configures the built-in reader of Debian's repository, which replaces apt where apt has no Debian
// sources.
type DebianSource struct {
	Archive   debian.Archive
	Preferred bool   // use Archive even where apt has Debian sources
	Verified  string // summary of what Archive verifies
}

// downloader downloads and verifies packages of one Debian release and architecture. Its methods return the paths of
// the .deb files, sorted by file name.
type downloader interface {
	// fetch downloads packages with the dependencies that the named layer needs.
	fetch(ctx context.Context, layer string, packages []string) ([]string, error)
	// fetchWithoutDependencies downloads only the named packages.
	fetchWithoutDependencies(ctx context.Context, packages []string) ([]string, error)
}

// downloader returns apt if it has Debian sources, and otherwise the built-in reader. It uses dir for temporary files.
func (b *builder) downloader(ctx context.Context, d *Distribution, dir string) (downloader, error) {
	if !b.debian.Preferred {
		osRelease, _ := os.ReadFile("/etc/os-release") // a system without this file is not Debian
		a, err := openApt(ctx, b.tools, dir, string(osRelease), d.Release)
		if err != nil {
			return nil, err
		}
		if a != nil {
			return a, nil
		}
	}
	return openArchive(ctx, b.debian.Archive, d, b.tools.goarch)
}

// collectPackages downloads and stores everything that a distribution declares. The package repository for hosts needs
// apt's dependency solver and apt-ftparchive, and is left out without them. It uses dir for temporary files.
func (b *builder) collectPackages(ctx context.Context, d *Distribution, dir string,
	reportStep func(string)) (collection, error) {
	collected := collection{Collected: time.Now().UTC().Truncate(time.Second), Layers: map[string]osLayer{}}
	reportStep("updating the package lists")
	downloader, err := b.downloader(ctx, d, dir)
	if err != nil {
		return collected, err
	}

	aptDownloader, isApt := downloader.(*apt)
	if !isApt { // the built-in reader of Debian's repository
		collected.Verified = b.debian.Verified
	} else if len(d.Hosts) > 0 && installed("apt-ftparchive") {
		collected.Packages, collected.Repository, err = aptDownloader.repository(ctx, b.store, d, reportStep)
		if err != nil {
			return collected, err
		}
	}

	for _, name := range d.layerNames() {
		reportStep("unpacking packages for " + name)
		if collected.Layers[name], err = b.packageLayer(ctx, downloader, d, name, dir); err != nil {
			// Unlike apt, the built-in reader takes dependencies from fixed lists, which may be outdated.
			usedBuiltInReader := collected.Verified != ""
			if _, missing := errors.AsType[missingFileError](err); missing && usedBuiltInReader {
				err = fmt.Errorf("%w; Debian may have changed a dependency: upgrade Kubewright, or add the package to "+
					"distro/%s and pass --distro", err, filepath.Base(d.dependenciesFile()))
			}
			return collected, fmt.Errorf("layer %s: %w", name, err)
		}
	}
	return collected, nil
}

// withDeb opens a .deb file and passes it to read.
func withDeb(ctx context.Context, file string, read func(*debian.Deb) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()

	d, err := debian.ReadDeb(f)
	if err != nil {
		return fmt.Errorf("reading %s: %w", file, err)
	}
	if err := read(d); err != nil {
		return fmt.Errorf("unpacking %s %s: %w", d.Name, d.Version, err)
	}
	return nil
}
