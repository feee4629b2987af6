package scan

import (
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/inventory"
)

// Fixes lists the versions that fix findings and that users can choose without a new Kubewright.
type Fixes struct {
	// KubernetesVersion and Versions are values for the cluster file's fields of the same names.
	KubernetesVersion string            `json:"kubernetesVersion,omitempty"`
	Versions          map[string]string `json:"versions,omitempty"`
	// Go is the version of Go that fixes the standard library of a built bundle.
	Go string `json:"go,omitempty"`
}

// ChangeClusterFile reports whether an edit of the cluster file fixes a finding.
func (f Fixes) ChangeClusterFile() bool { return f.KubernetesVersion != "" || len(f.Versions) > 0 }

func fixesOf(components []*Component, b *bundle.Bundle) Fixes {
	fixes := Fixes{Versions: map[string]string{}}
	toolchain := inventory.GoVersion(b.Toolchain)
	for _, c := range components {
		for _, f := range c.Findings {
			if c.Name == "kubernetes" {
				fixes.KubernetesVersion = newer(fixes.KubernetesVersion, f.Patch)
			} else if f.Patch != "" && slices.Contains(v1alpha1.PatchableComponents(), c.Name) {
				fixes.Versions[c.Name] = newer(fixes.Versions[c.Name], f.Patch)
			}
			for _, m := range f.Modules {
				if m.Path == inventory.StandardLibrary && m.Version == toolchain && !b.Pulled() {
					fixes.Go = newer(fixes.Go, m.Fixed)
				}
			}
		}
	}
	return fixes
}

// patchOf returns the first patch release of a component that fixes all of its own modules among the matches, or "".
// The database does not tell which release updates a dependency.
func patchOf(version string, matches []Match) (patch string) {
	for _, m := range matches {
		if !m.Own {
			continue
		}
		number, sameMinor := strings.CutPrefix(m.Fixed, semver.MajorMinor(m.Version)+".")
		if !sameMinor || semver.Prerelease(m.Fixed) != "" {
			return ""
		}
		patch = newer(patch, semver.Canonical(semver.MajorMinor(version)+"."+number))
	}
	return patch
}

// newer returns the newer of two versions, either of which may be empty.
func newer(a, b string) string { return slices.MaxFunc([]string{a, b}, semver.Compare) }
