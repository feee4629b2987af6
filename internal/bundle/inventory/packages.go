package inventory

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/debian"
)

// Package is a Debian package. An image may contain only some of its files.
type Package struct {
	Name, Version string
	Release       string // of Debian: "12"; empty if it is unknown
	Source        string // source package: "glibc 2.36-9"; empty if it is unknown
}

// DebianReleases returns the known releases of all packages, sorted.
func (i *Inventory) DebianReleases() (releases []string) {
	for _, part := range i.Parts {
		for _, p := range part.Packages {
			if p.Release != "" {
				releases = lists.AppendNew(releases, p.Release)
			}
		}
	}
	slices.Sort(releases)
	return releases
}

// SelectDebian removes the packages that are known to be from another release.
func (i *Inventory) SelectDebian(release string) {
	for n, part := range i.Parts {
		i.Parts[n].Packages = lists.Filter(part.Packages,
			func(p Package) bool { return p.Release == release || p.Release == "" })
	}
}

// LacksSources reports whether the source of any package is unknown.
func (i *Inventory) LacksSources() bool {
	return slices.ContainsFunc(i.Parts, func(part Part) bool {
		return slices.ContainsFunc(part.Packages, func(p Package) bool { return p.Source == "" })
	})
}

// completePackages adds the releases and sources that the part states, rather than its blobs.
func (p *Part) completePackages() error {
	origins, err := p.PackageOrigins()
	if err != nil {
		return err
	}
	for n := range p.Packages {
		d := &p.Packages[n]
		origin := origins[d.Name+" "+d.Version]
		d.Source = cmp.Or(d.Source, origin.Source)
		d.Release = cmp.Or(distributionRelease(cmp.Or(origin.Distribution, p.Component)), p.osRelease)
	}
	return nil
}

var distributionName = regexp.MustCompile(`^debian-(\d{1,3})\b`)

// distributionRelease returns the release in a name such as debian-13-docker, or "".
func distributionRelease(name string) string {
	if m := distributionName.FindStringSubmatch(name); m != nil {
		return m[1]
	}
	return ""
}

// parseOSRelease returns the release of Debian in an os-release file, or "" for another system.
func parseOSRelease(text string) string {
	text = strings.ReplaceAll(text, `"`, "")
	return distributionRelease(lineAfter(text, "ID=") + "-" + lineAfter(text, "VERSION_ID="))
}

// lineAfter returns the rest of the first line that starts with prefix, or "".
func lineAfter(text, prefix string) string {
	_, rest, _ := strings.Cut("\n"+text, "\n"+prefix)
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// annotatedPackages returns the packages that Kubewright recorded when it made a blob. A .deb blob is one package,
// titled "NAME_VERSION_ARCH.deb". A layer lists its packages in its source annotation.
func annotatedPackages(blob bundle.Blob) (packages []Package) {
	if blob.MediaType == bundle.DebianPackageLayer {
		name, _, _ := strings.Cut(blob.Title, "_")
		return []Package{{Name: name, Version: blob.Version,
			Source: strings.TrimPrefix(blob.Source, bundle.DebianSource)}}
	}

	if list, annotated := strings.CutPrefix(blob.Source, bundle.PackagesSource); annotated {
		for item := range strings.SplitSeq(list, ", ") {
			if name, version, complete := strings.Cut(item, " "); complete {
				packages = append(packages, Package{Name: name, Version: version})
			}
		}
	}
	return packages
}

// installedPackages parses dpkg's status file. Distroless images have one for each package, without a Status field.
func installedPackages(status string) (packages []Package) {
	for paragraph := range strings.SplitSeq(status, "\n\n") {
		field := func(name string) string { return lineAfter(paragraph, name+": ") }
		p := Package{Name: field("Package"), Version: field("Version")}
		p.Source = debian.SourcePackage(field("Source"), p.Name, p.Version)
		if p.Name != "" && p.Version != "" && !strings.HasSuffix(field("Status"), " config-files") {
			packages = append(packages, p)
		}
	}
	return packages
}
