package hostprep

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/ospackage"
)

// distribution is a host's operating system as bundles name it: "debian-12".
func distribution(o facts.OS) string { return o.ID + "-" + o.Version }

// repository is the part of a bundle with packages for an operating system; nil if it has none.
func repository(b *bundle.Bundle, o facts.OS) *bundle.Blob {
	for _, p := range b.Parts {
		if p.Kind != bundle.Packages || p.Name != distribution(o) {
			continue
		}
		for i := range p.Blobs {
			if p.Blobs[i].MediaType == bundle.RepositoryLayer {
				return &p.Blobs[i]
			}
		}
	}
	return nil
}

// Provides says whether a bundle has packages for a host.
func Provides(b *bundle.Bundle, f facts.Host) bool {
	return f.Packages == "apt" && repository(b, f.OS) != nil
}

// repositories are the operating systems that a bundle has packages for.
func repositories(b *bundle.Bundle) string {
	var names []string
	for _, p := range b.Parts {
		if p.Kind == bundle.Packages {
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return "no distribution"
	}
	return strings.Join(names, ", ")
}

// lacking are those of some packages that a bundle does not have for an operating system that it has packages for.
func lacking(b *bundle.Bundle, o facts.OS, packages []string) []string {
	has := map[string]bool{}
	for _, p := range b.Parts {
		if p.Kind == bundle.Packages && p.Name == distribution(o) {
			for _, blob := range p.Blobs {
				// of a file called as Debian has it: name_version_architecture.deb
				name, _, _ := strings.Cut(blob.Title, "_")
				has[name] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(packages), func(name string) bool { return has[name] })
}

// source is where a host gets the user's packages; nil is the bundle. No other source is used unless the cluster file
// speaks of the host's package manager: its names may be Debian's alone, and the host may reach none.
func source(in component.Context, f facts.Host) *ospackage.Source {
	m := in.Cluster.HostPreparation.PackageManagers.ByName()[f.Packages]
	if m.Source == v1alpha1.FromBundle || m.Source == "" && (Provides(in.Bundle, f) || len(m.Packages) == 0) {
		return nil
	}
	return &ospackage.Source{URL: m.URL(), Suite: m.Suite, Key: in.Cluster.PackageKeys[f.Packages]}
}

// requested are the packages that the cluster file names for a host.
func requested(in component.Context, f facts.Host) []string {
	p := in.Cluster.HostPreparation
	return slices.Concat(p.Packages, p.PackageManagers.ByName()[f.Packages].Packages)
}

// divide says which packages of a host Kubewright manages, and names those that it has no source for.
func divide(in component.Context, h v1alpha1.Host, f facts.Host) (p ospackage.Packages, noSource []string) {
	p = ospackage.Packages{Source: source(in, f), Dir: bundle.PackagesDir}
	if f.Packages != "apt" {
		p.Manager = f.Packages
	}
	var own []string // components start their services themselves, also where the user names the package, too
	if Provides(in.Bundle, f) {
		p.Repository = repository(in.Bundle, f.OS).Digest.String()
		if !in.HasHostImages() {
			own = slices.Concat(basePackages, in.Packages(h))
		}
	}
	users := requested(in, f)
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(needed(in, h), users)))) {
		isUsers := slices.Contains(users, name) && !slices.Contains(own, name)
		if p.Repository == "" && (p.Source == nil || !isUsers) && !slices.Contains(f.Brought, name) {
			noSource = append(noSource, name)
			continue
		}
		p.Names = append(p.Names, name)
		if isUsers {
			p.Requested = append(p.Requested, name)
		}
	}
	return p, noSource
}

// packages are those that a host can get; the others have to be there already (see unavailable).
func packages(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	p, _ := divide(in, h, f)
	if len(p.Names) == 0 {
		return nil
	}
	for _, one := range in.All {
		for name, others := range one.Replaces {
			if f.Packages == "apt" && slices.Contains(p.Names, name) {
				if p.Replace == nil {
					p.Replace = map[string][]string{}
				}
				p.Replace[name] = others
			}
		}
	}
	return []resource.Resource{p}
}

// unavailable are packages that a host is to have, and cannot get.
func unavailable(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	p, noSource := divide(in, h, f)
	setSource := "set hostPreparation.packageManagers." + f.Packages + ".source to host or a URL"
	if len(noSource) > 0 {
		remedy := "Install them by its own means"
		if f.Packages != "" && p.Source == nil && len(requested(in, f)) > 0 {
			remedy += "; for those of the cluster file, you can " + setSource
		}
		return []plan.Finding{{Remedy: remedy,
			Message: fmt.Sprintf("it is %s, and the bundle has packages for %s; these have to be there: %s",
				cmp.Or(f.OS.Name, "an unknown system"), repositories(in.Bundle), strings.Join(noSource, ", "))}}
	}
	coming := slices.DeleteFunc(p.Requested, func(name string) bool { return slices.Contains(f.Brought, name) })
	if none := lacking(in.Bundle, f.OS, coming); p.Source == nil && len(none) > 0 {
		return []plan.Finding{{Blocks: true,
			Message: "hostPreparation.packages asks for what the bundle does not have: " + strings.Join(none, ", "),
			Remedy: "\"kubewright bundle show --packages\" lists what it has; build one with them in distro/" +
				distribution(f.OS) + ".yaml, or " + setSource}}
	}
	return nil
}
