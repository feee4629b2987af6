package repository

import (
	"testing"

	"golang.org/x/mod/modfile"
)

// TestUpstreamVersions checks that the upstream tests use the same module versions as the bundle's Kubernetes. Any
// difference would also cause most of Kubernetes to be compiled a second time.
func TestUpstreamVersions(t *testing.T) {
	bundle := moduleVersions(t, "distro/kubernetes/go.mod")
	suite := moduleVersions(t, "test/upstream/go.mod")
	if bundle["k8s.io/kubernetes"] == "" || suite["k8s.io/kubernetes"] == "" {
		t.Fatal("both modules must require k8s.io/kubernetes")
	}
	for module, got := range suite {
		if want, shared := bundle[module]; shared && got != want {
			t.Errorf("test/upstream has %s %s, distro/kubernetes has %s: see docs/development/upstream-tests.md", module, got, want)
		}
	}
}

// moduleVersions returns the version of each module that a go.mod builds with.
func moduleVersions(t *testing.T, path string) map[string]string {
	t.Helper()
	file, err := modfile.Parse(path, readFile(t, path), nil)
	if err != nil {
		t.Fatal(err)
	}
	versions := map[string]string{"go": file.Go.Version}
	for _, r := range file.Require {
		versions[r.Mod.Path] = r.Mod.Version
	}

	for _, r := range file.Replace {
		if r.Old.Version == "" || r.Old.Version == versions[r.Old.Path] {
			versions[r.Old.Path] = r.New.Version
		}
	}
	return versions
}
