package pull

import (
	"testing"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

func TestNewerPatchIsOfferedButNotPulled(t *testing.T) {
	r := releases(t)[0]
	minor := semver.MajorMinor(r.Kubernetes)
	_, o := serve(t, r)
	edit(t, o.Distro+"/"+minor+".yaml", `(?m)^(newestPatch:.*\n)?platforms:`, "newestPatch: "+minor+".99\nplatforms:")
	for _, o.Kubernetes = range []string{"", minor} {
		got := runPull(t, newStore(t), o, "")
		if got.Bundle.Kubernetes != r.Kubernetes || got.NewerPatch != minor+".99" {
			t.Errorf("--kubernetes %q pulled %s and offered %q; want %s and %s.99", o.Kubernetes,
				got.Bundle.Kubernetes, got.NewerPatch, r.Kubernetes, minor)
		}
	}
}

func TestOnlyANewerPatchOfTheSameMinorIsOffered(t *testing.T) {
	declared := []build.Release{{Kubernetes: "v1.37.3", NewestPatch: "v1.37.10"}, {Kubernetes: "v1.37.1"},
		{Kubernetes: "v1.36.8"}, {Kubernetes: "v1.38.0-rc.0", NewestPatch: "v1.38.0"}}
	for pulled, want := range map[string]string{"v1.37.1": "v1.37.10", "v1.37.4": "v1.37.10", "v1.37.10": "",
		"v1.37.11": "", "v1.36.8": "", "v1.38.0": ""} {
		if got := newerPatchOf(&bundle.Bundle{Kubernetes: pulled}, declared); got != want {
			t.Errorf("newerPatchOf(%s) = %q; want %q", pulled, got, want)
		}
	}
}

func TestNewestPatchesCanBePulled(t *testing.T) {
	for _, r := range releases(t) {
		if r.NewestPatch == "" {
			continue
		}
		options := build.Options{Distro: "../../../distro", Kubernetes: r.NewestPatch, Platform: "linux/amd64"}
		a, err := build.NewAssembly(t.Context(), newStore(t), options)
		checkError(t, err, "")
		a.Close()
		if !a.Untested() || semver.MajorMinor(r.NewestPatch) != semver.MajorMinor(r.Kubernetes) {
			t.Errorf("newestPatch: %s is not a newer patch of %s", r.NewestPatch, r.Kubernetes)
		}
	}
}
