// Package inventory lists the Go modules and Debian packages in a bundle. It reads only the store, and runs none of the
// bundle's binaries.
package inventory

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime/debug"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
)

// Inventory lists the software in a bundle.
type Inventory struct {
	Bundle *bundle.Bundle
	Parts  []Part
}

// Part lists the software in one part of a bundle. For an image, it includes files that a later layer deletes.
type Part struct {
	bundle.Part
	Contents
}

// Contents lists the software in one or more blobs.
type Contents struct {
	Binaries []Binary
	Packages []Package

	osRelease string // the release of Debian that an os-release file names
}

// Binary is a program that is written in Go.
type Binary struct {
	Path   string           // absolute path on a host or in an image
	SHA256 string           // hexadecimal
	Info   *debug.BuildInfo // nil if it is unreadable
}

// Read returns the inventory of a bundle. It needs temporary disk space for the largest binary.
func Read(ctx context.Context, store *bundle.Store, b *bundle.Bundle) (*Inventory, error) {
	scratch, err := os.CreateTemp("", "kubewright-inventory-")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary file: %w; set TMPDIR to a writable directory", err)
	}
	defer scratch.Close()
	if err := os.Remove(scratch.Name()); err != nil { // so that a killed command leaves nothing behind
		return nil, err
	}

	inventory := &Inventory{Bundle: b}
	blobs := map[v1.Hash]Contents{} // images share layers, so read each blob only once
	for _, p := range b.Parts {
		if p.Test { // bundles of early releases have parts that only tests use
			continue
		}

		part := Part{Part: p}
		for _, blob := range p.Blobs {
			contents, cached := blobs[blob.Digest]
			if !cached {
				if contents, err = readBlob(ctx, store, blob, scratch); err != nil {
					return nil, fmt.Errorf("reading %s in the bundle: %w", p.Name, err)
				}
				blobs[blob.Digest] = contents
			}
			part.Binaries = append(part.Binaries, contents.Binaries...)
			part.Packages = append(part.Packages, contents.Packages...)
			part.osRelease = cmp.Or(contents.osRelease, part.osRelease)
		}

		if err := part.completePackages(); err != nil {
			return nil, fmt.Errorf("reading %s in the bundle: %w", p.Name, err)
		}
		inventory.Parts = append(inventory.Parts, part)
	}
	return inventory, nil
}
