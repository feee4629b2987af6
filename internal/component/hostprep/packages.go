package hostprep

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/ospackage"
)

// distribution returns the name that bundles use for an operating system, such as "debian-12".
func distribution(o facts.OS) string { return o.ID + "-" + o.Version }

// repository returns the bundle's package repository for an operating system, or nil if it has none.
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

// Provides reports whether a bundle has packages for a host's operating system.
func Provides(b *bundle.Bundle, f facts.Host) bool {
	return f.Packages == "apt" && repository(b, f.OS) != nil
}

// repositories returns the operating systems that a bundle has packages for, as text for a message.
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

// lacking returns those of the given packages that are not in the bundle's repository for an operating system.
func lacking(b *bundle.Bundle, o facts.OS, packages []string) []string {
	has := map[string]bool{}
	for _, p := range b.Parts {
		if p.Kind == bundle.Packages && p.Name == distribution(o) {
			for _, blob := range p.Blobs {
				// Debian package files are named name_version_architecture.deb.
				name, _, _ := strings.Cut(blob.Title, "_")
				has[name] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(packages), func(name string) bool { return has[name] })
}

// source returns where a host gets the user's packages, or nil for the bundle. Another source is used only if the
// cluster file configures the host's package manager, because the package names may be specific to Debian and the host
// may have no repository access.
func source(in component.Context, h v1alpha1.Host, f facts.Host) *ospackage.Source {
	m := in.Cluster.PreparationOf(h).PackageManagers.ByName()[f.Packages]
	if m.Source == v1alpha1.FromBundle || (m.Source == "" && (Provides(in.BundleOf(h), f) || len(m.Packages) == 0)) {
		return nil
	}
	return &ospackage.Source{URL: m.URL(), Suite: m.Suite, Key: in.Cluster.PackageKeys[h.Pool][f.Packages]}
}

// requested returns the packages that the cluster file lists for a host.
func requested(in component.Context, h v1alpha1.Host, f facts.Host) []string {
	p := in.Cluster.PreparationOf(h)
	return slices.Concat(p.Packages, p.PackageManagers.ByName()[f.Packages].Packages)
}

// partitionPackages splits the packages that a host needs into those that Kubewright manages and those that it has no
// source for.
func partitionPackages(in component.Context, h v1alpha1.Host, f facts.Host) (p ospackage.Packages, noSource []string) {
	p = ospackage.Packages{Source: source(in, h, f), Dir: bundle.PackagesDir}
	if f.Packages != "apt" { // apt is the default
		p.Manager = f.Packages
	}
	var componentPackages []string   // packages whose services a component starts, even if the user also lists them
	if Provides(in.BundleOf(h), f) { // the bundle has packages for the host's operating system
		p.Repository = repository(in.BundleOf(h), f.OS).Digest.String()
		if !hostimage.Available(in.BundleOf(h)) {
			componentPackages = slices.Concat(basePackages, in.All.Packages(in, h))
		}
	}

	userPackages := requested(in, h, f)
	allPackages := slices.Concat(needed(in, h), userPackages)
	slices.Sort(allPackages)
	for _, name := range slices.Compact(allPackages) {
		isUserPackage := slices.Contains(userPackages, name) && !slices.Contains(componentPackages, name)
		// The bundle's repository is a source for any package. p.Source, a source from the cluster file, supplies only
		// the user's packages.
		hasSource := p.Repository != "" || (p.Source != nil && isUserPackage)
		installedEarlier := slices.Contains(f.Brought, name) // by Kubewright
		if !hasSource && !installedEarlier {
			noSource = append(noSource, name)
			continue
		}
		p.Names = append(p.Names, name)
		if isUserPackage {
			p.Requested = append(p.Requested, name)
		}
	}
	return p, noSource
}

// packages returns the resource for the packages that Kubewright can install on a host. The others must already be
// installed (see unavailable).
func packages(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	p, _ := partitionPackages(in, h, f)
	if len(p.Names) == 0 {
		return nil
	}

	// Let apt remove the packages that conflict with those of a component.
	for _, comp := range in.All {
		for name, conflicting := range comp.Replaces {
			if f.Packages == "apt" && slices.Contains(p.Names, name) {
				if p.Replace == nil {
					p.Replace = map[string][]string{}
				}
				p.Replace[name] = conflicting
			}
		}
	}
	return []resource.Resource{p}
}

// unavailable returns findings for the packages that a host needs but that Kubewright cannot install. A package in the
// cluster file blocks a new host if it has no source and is not installed.
func unavailable(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	p, noSource := partitionPackages(in, h, f)
	setSource := "set hostPreparation.packageManagers." + f.Packages + ".source to host or a URL"
	userPackages := requested(in, h, f)

	// absent lists the user's packages that have no source and are not installed.
	absent := slices.DeleteFunc(slices.Clone(noSource), func(name string) bool {
		return !slices.Contains(userPackages, name) || slices.Contains(f.Installed, name)
	})
	knowsInstalled := len(f.Installed) > 0 // only new hosts report their packages
	if len(absent) > 0 && knowsInstalled {
		return []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("hostPreparation lists packages that are not installed and that no source "+
				"supplies: %s. The host runs %s, but the bundle has packages for %s", strings.Join(absent, ", "),
				cmp.Or(f.OS.Name, "an unknown operating system"), repositories(in.BundleOf(h))),
			Remedy: "Install them with the host's package manager, or " + setSource}}
	}

	// Other packages without a source may already be installed, so this finding does not block.
	if len(noSource) > 0 {
		remedy := "Install them with the host's package manager"
		if f.Packages != "" && p.Source == nil && len(userPackages) > 0 {
			remedy += "; for packages listed in the cluster file, you can also " + setSource
		}
		return []plan.Finding{{Remedy: remedy,
			Message: fmt.Sprintf(
				"the host runs %s, but the bundle has packages for %s; these packages must already be installed: %s",
				cmp.Or(f.OS.Name, "an unknown operating system"), repositories(in.BundleOf(h)),
				strings.Join(noSource, ", "))}}
	}

	// Without another source, the bundle must have each of the user's packages that Kubewright has not installed yet.
	toInstall := slices.DeleteFunc(p.Requested, func(name string) bool { return slices.Contains(f.Brought, name) })
	if notBundled := lacking(in.BundleOf(h), f.OS, toInstall); p.Source == nil && len(notBundled) > 0 {
		return []plan.Finding{{Severity: plan.Error,
			Message: "hostPreparation.packages lists packages that are not in the bundle: " +
				strings.Join(notBundled, ", "),
			Remedy: "\"kubewright bundle show --packages\" lists the available packages. For others, " + setSource +
				", or add them to distro/" + distribution(f.OS) + ".yaml and create the bundle again"}}
	}
	return nil
}
