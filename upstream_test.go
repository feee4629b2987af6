package kubewright_test

import (
	"os"
	"testing"

	"golang.org/x/mod/modfile"
)

// TestUpstreamVersions holds that upstream's cases are those of the bundle's Kubernetes. With another version of any
// module, most of Kubernetes would also be compiled a second time.
func TestUpstreamVersions(t *testing.T) {
	bundle, suite := moduleVersions(t, "distro/kubernetes/go.mod"), moduleVersions(t, "test/upstream/go.mod")
	if bundle["k8s.io/kubernetes"] == "" || suite["k8s.io/kubernetes"] == "" {
		t.Fatal("both modules must require k8s.io/kubernetes")
	}
	for module, got := range suite {
		if want, shared := bundle[module]; shared && got != want {
			t.Errorf("test/upstream has %s %s, distro/kubernetes has %s: see docs/upstream-tests.md", module, got, want)
		}
	}
}

// moduleVersions are the versions that a go.mod builds with, by module.
func moduleVersions(t *testing.T, path string) map[string]string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	file, err := modfile.Parse(path, b, nil)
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
