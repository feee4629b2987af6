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

// packages come from the bundle; on hosts that it has none for, they have to be there already (see problems).
func packages(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	if !Provides(in.Bundle, f) || len(needed(in, h)) == 0 {
		return nil
	}
	p := ospackage.Packages{Names: needed(in, h), Repository: repository(in.Bundle, f.OS).Digest.String(),
		Dir: bundle.PackagesDir}
	for _, one := range in.All {
		for name, others := range one.Replaces {
			if slices.Contains(p.Names, name) {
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
	if len(needed(in, h)) == 0 {
		return nil
	}
	if !Provides(in.Bundle, f) {
		return []plan.Finding{{Remedy: "Install them by its own means",
			Message: fmt.Sprintf("it is %s, and the bundle has packages for %s; these have to be there: %s",
				cmp.Or(f.OS.Name, "an unknown system"), repositories(in.Bundle), strings.Join(needed(in, h), ", "))}}
	}
	if none := lacking(in.Bundle, f.OS, in.Cluster.HostPreparation.Packages); len(none) > 0 {
		return []plan.Finding{{Blocks: true,
			Message: "hostPreparation.packages asks for what the bundle does not have: " + strings.Join(none, ", "),
			Remedy: "\"kubewright bundle show --packages\" lists what it has; a bundle with more is built with them " +
				"in distro/" + distribution(f.OS) + ".yaml"}}
	}
	return nil
}
