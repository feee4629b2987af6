//go:build programs

package scan

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/inventory"
)

func runGo(t *testing.T, dir string, args ...string) []byte {
	t.Helper()
	c := exec.CommandContext(t.Context(), "go", args...)
	c.Dir = dir
	c.Env = append(os.Environ(), "GOOS=linux", "CGO_ENABLED=0")
	c.Stderr = t.Output()
	out, err := c.Output()
	if err != nil {
		t.Fatalf("go %q: %v\n%s", args, err, out)
	}
	return out
}

// realDatabase downloads a fixed version of the Go project's data from the module proxy.
func realDatabase(t *testing.T) (module struct{ Dir, Zip string }) {
	t.Helper()
	out := runGo(t, t.TempDir(), "mod", "download", "-json", "golang.org/x/vulndb@v0.0.0-20261105234957-e22db6528018")
	if err := json.Unmarshal(out, &module); err != nil {
		t.Fatal(err)
	}
	return module
}

func TestRealAdvisoryMatchesABinaryUntilItIsFixed(t *testing.T) {
	db := load(t, realDatabase(t).Dir)
	if db.Advisories < 4000 || db.Modified.Format(time.DateOnly) != "2026-11-05" {
		t.Errorf("the database has %d advisories of %s", db.Advisories, db.Modified)
	}

	for requirement, affected := range map[string]bool{
		"v0.3.7": true,
		"v0.3.8": false,
		"v0.3.8\nreplace golang.org/x/text => golang.org/x/text v0.3.7": true,
	} {
		dir := directoryOf(t, map[string]string{
			"go.mod": "module example.com/m\ngo 1.27\nrequire golang.org/x/text " + requirement + "\n",
			"main.go": `package main; import "golang.org/x/text/language"
func main() { language.ParseAcceptLanguage("en") }`,
		})

		runGo(t, dir, "build", "-mod=mod", "-buildvcs=false", "-trimpath", "-ldflags=-s -w", "-o", "program")
		binary, err := os.ReadFile(filepath.Join(dir, "program"))
		if err != nil {
			t.Fatal(err)
		}
		c := db.Scan(bundleWith(t, "example v1.0.0", string(binary))).Components[0]
		f, found := lists.Find(c.Findings, func(f Finding) bool { return f.hasID("CVE-2022-32149") })
		if found != affected || (found && f.Modules[0].Fixed != "v0.3.8") || len(c.Unchecked) > 0 {
			t.Errorf("x/text %q: got %+v and unchecked %q, want a finding: %t", requirement, f, c.Unchecked, affected)
		}
	}
}

func TestRealBundleIsScannedCompletely(t *testing.T) {
	store, err := bundle.Open(bundle.DefaultDir())
	if err != nil {
		t.Fatal(err)
	}
	stored, err := store.List(t.Context())
	if err != nil || len(stored) == 0 {
		t.Fatalf("the store has no usable bundle (%v); run make bundles", err)
	}

	contents, err := inventory.Read(t.Context(), store, stored[0])
	if err != nil {
		t.Fatal(err)
	}
	sbom, err := contents.SBOM()
	for _, want := range []string{"deb/debian/haproxy@", "deb/debian/adduser@", "golang/go.etcd.io/bbolt@"} {
		if !strings.Contains(string(sbom), want) {
			t.Errorf("the SBOM lacks %s (%v)", want, err)
		}
	}

	result := load(t, realDatabase(t).Zip).Scan(contents)
	for name := range strings.FieldsSeq("cni containerd coredns crictl etcd flannel kubernetes metrics-server runc") {
		c, found := lists.Find(result.Components, func(c *Component) bool { return c.Name == name })
		if !found {
			t.Fatalf("%s was not scanned", name)
		}
		t.Logf("%s %s: %d modules, %d findings", name, c.Version, len(c.binaries), len(c.Findings))
		recognized := false
		for m, binaries := range c.binaries {
			recognized = recognized || (m.Own && len(binaries) > 0)
		}

		if !recognized || len(c.Unchecked) > 0 {
			t.Errorf("%s: own module found in a binary: %t; unchecked: %q", name, recognized, c.Unchecked)
		}
		unfixed := slices.ContainsFunc(c.Findings,
			func(f Finding) bool { return f.ID == "GO-2025-3521" && f.Origin == OwnCode })
		if unfixed != (name == "kubernetes") {
			t.Errorf("%s matches an advisory for all Kubernetes versions: %t", name, unfixed)
		}
	}

	for _, c := range result.Components {
		if slices.Contains(contents.Bundle.Optional, c.Name) { // other tests add these to the stored bundle
			continue
		}
		for _, f := range c.Findings {
			if m, fixed := lists.Find(f.Modules, func(m Match) bool { return m.Fixed != "" }); fixed {
				t.Errorf("%s %s: %s in %s %s is fixed in %s", c.Name, c.Version, f.ID, m.Path, m.Version, m.Fixed)
			}
		}
	}
}
