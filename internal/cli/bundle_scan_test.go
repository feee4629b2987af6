package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/inventory/inventorytest"
)

const scanTestData = "scan --db ../bundle/scan/testdata "

func vulnerableStore(t *testing.T) string {
	t.Helper()
	binary := inventorytest.GoBinary("mod github.com/coredns/coredns (devel)", "dep github.com/moby/sys/user v0.4.0")
	store, _ := inventorytest.Store(t,
		inventorytest.Image{Component: "coredns", Version: "v1.14.6", Files: map[string]string{"coredns": binary}})
	return store.Dir()
}

func TestScanEndsWithTheVersionsThatFixFindings(t *testing.T) {
	store := vulnerableStore(t)
	want := `Bundle v1.37.3 for linux/amd64
Database ../bundle/scan/testdata: 11 advisories, age unknown
Warning: recent advisories may be missing from this database.

Matching advisories (--full lists all):
COMPONENT   VERSION   OWN CODE   DEPENDENCIES   GO LIBRARY
coredns     v1.14.6   1          1              1

coredns v1.14.6
  GO-2026-6506, CVE-2026-86003: CoreDNS DoH/DoQ/gRPC bypass UPDATE rejection enforced on UDP/TCP
    github.com/coredns/coredns v1.14.6: fixed in v1.14.7

A matching version does not prove that the vulnerable code is used or can be reached.
Not covered: operating system packages, C code, your charts and images, and advisories that the database lacks.

To fix the Go library, build the bundle with Go 1.26.10. Applying it restarts all components.

To patch coredns, merge this into the cluster file:

versions:
  coredns: v1.14.7

Then run "kubewright bundle build --kubernetes v1.37.3 --platform linux/amd64 --store ` + store +
		` --file cluster.yaml" and "kubewright apply".` + "\n"
	if got, _, err := runBundle(store, scanTestData); err != nil || got != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got, want)
	}
}

func TestScanFlagsSelectFindingsAndExitCodes(t *testing.T) {
	store := vulnerableStore(t)
	for flags, want := range map[string]struct {
		code int
		text string
	}{
		"--full":              {0, "stdlib v1.26.8 in coredns: fixed in v1.26.10"},
		"--output json":       {0, `"coredns": "v1.14.7"`},
		"--fail-on patchable": {exitFailed, "coredns: v1.14.7"},
		"--fail-on often":     {exitUsage, "expected none, patchable or any"},
		"v1.2.3":              {exitFailed, "v1.2.3"},

		"--advisory cve-2026-61801 --fail-on patchable": {0, "names no patch"},
		"--advisory GO-2026-6686 --fail-on any":         {exitFailed, "fixed in v0.4.1"},
		"--advisory GO-2026-6796 --fail-on any":         {0, "No advisory matches"},
		"--advisory GO-2026-6796,CVE-2099-1":            {exitFailed, "may still be affected"},

		"--fail-on any --ignore GO-2026-6506,cve-2026-61801,GO-2026-6809": {0, "No advisory matches"},
		"--fail-on any --ignore GO-2026-6506,CVE-2099-1":                  {exitFailed, "Ignored: GO-2026-6506\n"},
		"--fail-on patchable --ignore CVE-2026-86003 --output json":       {0, `"ignored": [`},
	} {
		out, _, err := runBundle(store, scanTestData+flags)
		code := 0
		if err != nil {
			code = exitCode(err)
		}
		if code != want.code || !strings.Contains(fmt.Sprint(out, err), want.text) {
			t.Errorf("%s: got code %d (%v), want %v:\n%s", flags, code, err, want, out)
		}
	}
}

func TestSBOMIsPrintedToStandardOutput(t *testing.T) {
	out, _, err := runBundle(vulnerableStore(t), "sbom 1.37.3")
	if err != nil || !strings.HasPrefix(out, "{") || !strings.Contains(out, "github.com/moby/sys/user@v0.4.0") {
		t.Errorf("bundle sbom returned %v; want JSON that lists github.com/moby/sys/user@v0.4.0, got\n%s", err, out)
	}
}

func TestSBOMNamesAnOperatingSystemOnlyForOneRelease(t *testing.T) {
	store, _ := inventorytest.Store(t,
		inventorytest.Image{Component: "debian-13-docker", Version: "1",
			Annotations: map[string]string{bundle.SourceAnnotation: bundle.PackagesSource + "docker.io 26"}},
		inventorytest.Image{Component: "proxy", Version: "1", Files: map[string]string{
			"etc/os-release":      "ID=debian\nVERSION_ID=12\n",
			"var/lib/dpkg/status": "Package: libssl3\nSource: openssl\nVersion: 3\n"}})
	for flags, want := range map[string]struct{ has, lacks, message string }{
		"":            {"docker.io libssl3", "operating-system", "several releases (12, 13)"},
		"--debian 12": {`operating-system trivy:SrcName "openssl"`, "docker.io", ""},
		"--debian 13": {"operating-system docker.io@26?distro=debian-13", "libssl3", "--update-packages"},
		"--debian 11": {"", "{", "which has 12, 13"},
	} {
		out, message, err := runBundle(store.Dir(), "sbom "+flags)
		if err != nil {
			message += err.Error()
		}
		if !strings.Contains(message, want.message) || (want.message == "" && message != "") {
			t.Errorf("%q: got the message %q, want %q", flags, message, want.message)
		}

		for text := range strings.FieldsSeq(want.has) {
			if !strings.Contains(out, text) {
				t.Errorf("%q: the SBOM lacks %s", flags, text)
			}
		}

		if strings.Contains(out, want.lacks) {
			t.Errorf("%q: the SBOM contains %s", flags, want.lacks)
		}
	}
}
