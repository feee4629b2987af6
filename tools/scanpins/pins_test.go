package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func directoryOf(t *testing.T, files map[string]string) string {
	t.Helper()
	tree := fstest.MapFS{}
	for name, content := range files {
		tree[name] = &fstest.MapFile{Data: []byte(content)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, tree); err != nil {
		t.Fatal(err)
	}
	return dir
}

// releaseFile returns a release with Kubernetes, runc and pause, and with Helm as an optional component.
func releaseFile(kubernetes, runc string) string {
	return fmt.Sprintf(`kubernetes: %s
platforms: [linux/amd64, linux/arm64]
components:
  kubernetes: {version: %[1]s, %[3]s}
  runc: {version: %[2]s, %[3]s}
  pause: {version: 3.10.2, %[3]s}
optional:
  helm: {version: v4.3.2, %[3]s}
`, kubernetes, runc, "date: 2026-01-01T00:00:00Z, source: test")
}

func TestScanFailsOnlyForFixesThatCount(t *testing.T) {
	const runc = "github.com/opencontainers/runc"
	distro := directoryOf(t, map[string]string{
		"go.mod":       "go 1.27.5",
		"v1.37.yaml":   releaseFile("v1.37.3", "v1.5.4"),
		"v1.37.1.yaml": releaseFile("v1.37.1", "v1.5.4"),
		"v1.36.yaml":   releaseFile("v1.36.8", "v1.4.2"),
		"kubernetes/go.mod": "require k8s.io/kubernetes v1.37.3\nrequire example.com/replaced v0.0.0\n" +
			"replace example.com/replaced v0.0.0 => example.com/replaced v1.2.0",
		"kubernetes/v1.37.1.mod": "require k8s.io/kubernetes v1.37.1",
		"kubernetes/v1.36.8.mod": "require k8s.io/kubernetes v1.36.8",
		"runc/go.mod":            "require " + runc + " v1.5.4\nrequire example.com/default v1.0.0",
		"runc/v1.4.2.mod":        "require " + runc + " v1.4.2\nrequire example.com/other v1.0.0",
		"helm/go.mod":            "require helm.sh/helm/v4 v4.3.2\nrequire example.com/other v1.0.0",
	})

	for name, c := range map[string]struct{ module, introduced, fixed, want string }{
		"default, own code":       {runc, "1.5.0", "1.6.0", runc + " v1.5.4 is fixed in v1.6.0"},
		"default, dependency":     {"example.com/default", "0", "1.1.0", "example.com/default v1.0.0 is fixed in v1.1.0"},
		"default, replaced":       {"example.com/replaced", "1.1.0", "1.3.0", "replaced v1.2.0 is fixed in v1.3.0"},
		"default, Go":             {"stdlib", "0", "1.27.6", "stdlib v1.27.5 is fixed in v1.27.6"},
		"default, without a fix":  {"example.com/default", "0", "", ""},
		"optional, patch":         {"helm.sh/helm/v4", "0", "4.3.3", "helm v4.3.2: GO-1 is fixed in v4.3.3"},
		"optional, later minor":   {"helm.sh/helm/v4", "0", "4.4.0", ""},
		"others, dependency":      {"example.com/other", "0", "1.0.1", ""},
		"older release, patch":    {runc, "0", "1.4.3", "runc v1.4.2: GO-1 is fixed in v1.4.3"},
		"older Kubernetes, patch": {"k8s.io/kubernetes", "0", "1.36.9", "kubernetes v1.36.8: GO-1 is fixed in v1.36.9"},
		"superseded Kubernetes":   {"k8s.io/kubernetes", "1.37.0", "1.37.2", ""},
	} {
		t.Run(name, func(t *testing.T) {
			events := fmt.Sprintf(`{"introduced": %q}`, c.introduced)
			if c.fixed != "" {
				events += fmt.Sprintf(`, {"fixed": %q}`, c.fixed)
			}
			database := directoryOf(t, map[string]string{"GO-1.json": fmt.Sprintf(
				`{"id": "GO-1", "affected": [{"package": {"name": %q}, "ranges": [{"events": [%s]}]}]}`,
				c.module, events)})

			err := run(t.Context(), distro, database, nil)
			if (err != nil) != (c.want != "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("run() = %v; want the error %q", err, c.want)
			}
			if err := run(t.Context(), distro, database, []string{"GO-1"}); err != nil {
				t.Errorf("run() with the advisory ignored = %v; want no error", err)
			}
		})
	}
}
