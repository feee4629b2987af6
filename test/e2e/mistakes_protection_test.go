package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// removeWhileProtected checks that a chart leaves a protected cluster only with the cluster's name, and after a backup.
// It ends with the protection off, and without manifests and charts.
func (a applications) removeWhileProtected(t *testing.T) {
	a.writeFile(t, "guarded/Chart.yaml", "apiVersion: v2\nname: guarded\nversion: 1.0.0\n")
	a.writeFile(t, "guarded/templates/settings.yaml", settingsObject("guarded", "kept"))
	const chart = "charts: [{name: guarded, chart: ./guarded, namespace: default}]\n"
	a.declare(t, chart+"deletionProtection: true")
	content, err := os.ReadFile(filepath.Join(a.dir, "cluster.yaml"))
	noError(t, err)
	spec, err := v1alpha1.Parse("cluster.yaml", content)
	noError(t, err)
	a.must(t, "apply", "--yes", "--cluster", spec.Name) // an earlier part may have left entries to remove
	a.declare(t, chart)
	a.must(t, "apply", "--yes")

	a.declare(t, "deletionProtection: false")
	if r := a.run(t, "apply", "--yes"); r.code != 1 ||
		!mentionsAll(r, "removing chart guarded", "--cluster "+spec.Name) {
		t.Errorf("apply without the cluster name exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	a.shows(t, "-n default configmap/guarded -o name", "configmap/guarded")

	listBackups := "grep -l beforeRemoval " + v1alpha1.DefaultBackups + "/*.json"
	before := a.try(t, "m1", listBackups).Stdout
	mentions(t, a.must(t, "apply", "--yes", "--cluster", spec.Name, "--output", "json"),
		"a backup of etcd will be taken before removing chart guarded",
		`"kind":"step-done","host":"m1","step":"backup before removals"`)
	if a.try(t, "m1", listBackups).Stdout == before {
		t.Errorf("no backup was added to:\n%s", before)
	}
	a.shows(t, "-n default configmap/guarded -o name", "")
}
