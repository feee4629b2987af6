package inventory

import (
	"path"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/cyclonedx"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
)

// SBOM returns the inventory in CycloneDX: the bundle contains parts, parts contain binaries and packages, and binaries
// contain modules. It has no timestamp, so the same bundle gives the same bytes.
func (i *Inventory) SBOM() ([]byte, error) {
	var document cyclonedx.Document
	name := "kubewright-bundle_" + strings.ReplaceAll(i.Bundle.Platform, "/", "_")
	root := cyclonedx.Component{Ref: name, Type: "application", Name: name, Version: i.Bundle.Kubernetes,
		Hashes: cyclonedx.SHA256(i.Bundle.Digest)}
	parts := lists.Map(i.Parts, func(p Part) cyclonedx.Component { return p.addTo(&document) })
	// Trivy matches all packages against one operating system, which would give wrong results for a mix of releases.
	if releases := i.DebianReleases(); len(releases) == 1 {
		parts = append(parts, cyclonedx.Debian(releases[0]))
	}
	document.Add(root, parts...)
	return document.Encode(root, time.Time{})
}

// addTo adds the part to an SBOM, with its packages, its upstream project and its binaries with their modules. It
// returns the part's own component.
func (p Part) addTo(document *cyclonedx.Document) cyclonedx.Component {
	part := cyclonedx.Component{Ref: string(p.Kind) + ":" + p.Name, Type: "application", Name: p.Name,
		Version: p.Version, Hashes: cyclonedx.SHA256(p.Digest)}
	if p.Kind == bundle.Image {
		part.Type = "container"
	}

	contents := lists.Map(p.Packages,
		func(d Package) cyclonedx.Component {
			return cyclonedx.DebianPackage(d.Name, d.Version, d.Release, d.Source)
		})
	if project, exists := p.Project(); exists {
		contents = append(contents, project.entry())
	}

	for _, b := range p.Binaries {
		owner := p.ComponentOf(b)
		name := path.Base(b.Path)
		binary := cyclonedx.Component{Ref: name + "@sha256:" + b.SHA256, Type: "application", Name: name,
			Version: owner.Version, Hashes: cyclonedx.SHA256(b.SHA256)}
		if b.Info != nil { // in CycloneDX, an empty list would state that the binary has no dependencies
			document.Add(binary, lists.Map(owner.Modules(b), Module.entry)...)
		}
		contents = append(contents, binary)
	}
	document.Add(part, contents...)
	return part
}

func (m Module) entry() cyclonedx.Component {
	if m.Path == StandardLibrary {
		m.Version = strings.TrimPrefix(m.Version, "v") // as scanners expect
	}
	return cyclonedx.GoModule(m.Path, m.Version)
}
