package scan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle/inventory"
	"github.com/kubewright/kubewright/internal/bundle/inventory/inventorytest"
)

func load(t *testing.T, source string) *Database {
	t.Helper()
	db, err := Load(t.Context(), source)
	if err != nil {
		t.Fatal(err)
	}
	return db
}

// bundleWith returns the inventory of a bundle with one binary, /program. The release is such as "runc v1.5.3".
func bundleWith(t *testing.T, release, binary string) *inventory.Inventory {
	t.Helper()
	name, version, _ := strings.Cut(release, " ")
	store, b := inventorytest.Store(t,
		inventorytest.Image{Component: name, Version: version, Files: map[string]string{"program": binary}})
	contents, err := inventory.Read(t.Context(), store, b)
	if err != nil {
		t.Fatal(err)
	}
	return contents
}

func TestFindingsNameTheirFixes(t *testing.T) {
	const runc, etcd = "mod github.com/opencontainers/runc (devel)", "mod go.etcd.io/etcd/server/v3 (devel)"
	db := load(t, "testdata")
	for name, c := range map[string]struct{ release, module, findings, patch string }{
		"affected":             {"runc v1.4.2", runc, "GO-2026-5761 own v1.4.3", "v1.4.3"},
		"first affected":       {"runc v1.4.0", runc, "GO-2026-5761 own v1.4.3", "v1.4.3"},
		"patched":              {"runc v1.4.3", runc, "", ""},
		"between two ranges":   {"runc v1.3.7", runc, "", ""},
		"fix in a later minor": {"runc v1.2.9", runc, "GO-2026-5761 own v1.3.6", ""},
		"after a custom range": {"etcd v3.7.4", etcd, "", ""},
		"two patches":          {"etcd v3.6.8", etcd, "GO-2026-6114 own v3.6.14, GO-2026-4808 own v3.6.9", "v3.6.14"},
		"unfixed or withdrawn": {"kubernetes v1.37.3", "mod k8s.io/kubernetes (devel)", "GO-2025-3521 own ", ""},
		"not patchable, in a custom range": {"calico v3.31.1", "mod example.com/m (devel)", "GO-2026-5891 own v3.31.6",
			""},
		"another component as a library": {"cni v1.4.0", "dep github.com/opencontainers/runc v1.4.0",
			"GO-2026-5761 dependency v1.4.3", ""},
	} {
		result := db.Scan(bundleWith(t, c.release, inventorytest.GoBinary(c.module)))
		component := result.Components[0]
		got := lists.Map(component.Findings,
			func(f Finding) string { return fmt.Sprintf("%s %s %s", f.ID, f.Origin, f.Modules[0].Fixed) })
		// GO-2026-6604 also lists Go 1.26.8, but only on Windows.
		want := strings.TrimSuffix("GO-2026-6809 stdlib v1.26.10, "+c.findings, ", ")
		if strings.Join(got, ", ") != want || result.Fixes.Versions[component.Name] != c.patch {
			t.Errorf("%s: got %q and %+v, want %s and the patch %q", name, got, result.Fixes, want, c.patch)
		}
	}
}

func TestUnknownVersionsAreReported(t *testing.T) {
	db := load(t, "testdata")
	for want, binary := range map[string]string{
		"/program": inventorytest.GoBinary()[:70],
		"github.com/moby/sys/user": inventorytest.GoBinary("mod example.com/without-advisories (devel)",
			"dep github.com/moby/sys/user v0.4.1", "=> ./user (devel)"),
	} {
		result := db.Scan(bundleWith(t, "runc v1.4.2", binary))
		got := result.Components[0].Unchecked
		if !slices.Equal(got, []string{want}) || result.Fixes.Versions["runc"] != "v1.4.3" {
			t.Errorf("got %q and %+v, want %s and the patch for runc", got, result.Fixes, want)
		}
	}
}

func TestPulledBundleIsOfferedNoFixForTheAgentOrGo(t *testing.T) {
	contents := bundleWith(t, "runc v1.4.3", inventorytest.GoBinary("mod github.com/kubewright/kubewright v0.1.0",
		"dep github.com/opencontainers/runc v1.4.2"))
	contents.Bundle.Parts[0].Verified = "checksum"
	result := load(t, "testdata").Scan(contents)
	got := lists.Map(result.Components, func(c *Component) string { return fmt.Sprint(c.Name, " ", len(c.Findings)) })
	if fmt.Sprint(got) != "[kubewright 2 runc 0]" || result.Fixes.ChangeClusterFile() || result.Fixes.Go != "" {
		t.Errorf("got the numbers of findings %q and %+v", got, result.Fixes)
	}
}

const overlapping = `{"id": "GO-2026-0001", "modified": "2026-10-01T00:00:00Z", "affected": [
{"package": {"name": "k8s.io/api"}, "ranges": [{"events": [{"fixed": "0.37.4"}, {"introduced": "0"}]}]},
{"package": {"name": "k8s.io/api"}, "ranges": [{"events": [{"introduced": "0.37.4"}, {"fixed": "0.37.10"}]}]}]}`

func TestFixInAStagingModuleBecomesAKubernetesVersion(t *testing.T) {
	db := load(t, directoryOf(t, map[string]string{"GO-2026-0001.json": overlapping}))
	result := db.Scan(bundleWith(t, "kubernetes v1.37.3", inventorytest.GoBinary("dep k8s.io/api (devel)")))
	if result.Fixes.KubernetesVersion != "v1.37.10" || len(result.Fixes.Versions) > 0 {
		t.Errorf("got %+v, want only Kubernetes v1.37.10", result.Fixes)
	}
}

func FuzzFixIsNeverADowngrade(f *testing.F) {
	f.Add(overlapping, "v0.37.3")
	f.Fuzz(func(t *testing.T, content, version string) {
		e, err := parseEntry([]byte(content))
		if err != nil {
			return
		}
		if fix := e.fixedIn("k8s.io/api", version, "linux/amd64"); fix != "" && semver.Compare(fix, version) <= 0 {
			t.Errorf("%s is offered as a fix for %s", fix, version)
		}
	})
}
