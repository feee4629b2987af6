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

// fixesOf returns the versions of Kubernetes, of the patchable components and of Go that fix the components' findings.
// A component is patchable if the cluster file can set its version. Each result is the newest version that any finding
// requires.
func fixesOf(components []*Component, b *bundle.Bundle) Fixes {
	fixes := Fixes{Versions: map[string]string{}}
	toolchain := inventory.GoVersion(b.Toolchain)
	for _, component := range components {
		for _, finding := range component.Findings {
			if component.Name == "kubernetes" {
				fixes.KubernetesVersion = newer(fixes.KubernetesVersion, finding.Patch)
			} else if finding.Patch != "" && slices.Contains(v1alpha1.PatchableComponents(), component.Name) {
				fixes.Versions[component.Name] = newer(fixes.Versions[component.Name], finding.Patch)
			}
			for _, module := range finding.Modules {
				// A newer Go helps only with binaries that the user compiled, not with upstream's.
				compiledByUser := module.Version == toolchain && !b.Pulled()
				if module.Path == inventory.StandardLibrary && compiledByUser {
					fixes.Go = newer(fixes.Go, module.Fixed)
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
