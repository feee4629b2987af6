package pull

import (
	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// NewerPatches returns the Kubernetes patches that upstream is known to have published, and that can only be pulled.
// The release files name them, so no server is queried. A pull gets such a patch only if the user names it.
func NewerPatches(releases []build.Release) (patches []string) {
	for _, r := range releases {
		if semver.Compare(r.NewestPatch, r.Published()) > 0 {
			patches = append(patches, r.NewestPatch)
		}
	}
	return patches
}

// newerPatchOf returns the patch to offer in place of a bundle's Kubernetes version, or "" if there is none.
func newerPatchOf(b *bundle.Bundle, releases []build.Release) string {
	for _, patch := range NewerPatches(releases) {
		if semver.MajorMinor(patch) == semver.MajorMinor(b.Kubernetes) && semver.Compare(patch, b.Kubernetes) > 0 {
			return patch
		}
	}
	return ""
}
