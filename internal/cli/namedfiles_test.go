package cli

import (
	"errors"
	"os"
	"strings"
	"testing"
)

const sampleManifest = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n"

func TestNoCommandOverwritesAFileThatTheClusterFileNames(t *testing.T) {
	t.Chdir(t.TempDir())
	writeOneHostFile(t, "manifests: [{name: a, path: web.yaml}, {name: b, path: apps}]\n"+
		"charts: [{name: c, chart: ./chart, valuesFiles: [values]}]\nfiles: [{source: motd, path: /etc/motd}]\n")
	if err := errors.Join(os.MkdirAll("apps/shop", 0o700), os.Mkdir("chart", 0o700), os.Symlink("web.yaml", "link"),
		os.Symlink("apps/shop", "shop")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"web.yaml", "apps/shop/a.yaml", "chart/NOTES.txt", "values", "motd", "apps.html"} {
		putFile(t, name, sampleManifest)
	}

	for _, flag := range []string{"out", "save-ca"} {
		for _, command := range linesWithFlag(t, flag) {
			for path, field := range map[string]string{
				"web.yaml": "manifests[0].path", "link": "manifests[0].path", "apps/shop/a.yaml": "manifests[1].path",
				"shop/a.yaml": "manifests[1].path", "chart/NOTES.txt": "charts[0].chart",
				"values": "charts[0].valuesFiles[0]", "./motd": "files[0].source",
			} {
				line := command + " --" + flag + " " + path
				if err := checkLine(line); exitCode(err) != exitUsage || !strings.Contains(err.Error(), field) {
					t.Errorf("%s returned %v; want a usage error that names %s", line, err, field)
				}
			}
			if err := checkLine(command + " --" + flag + " apps.html"); err != nil {
				t.Errorf("%s refuses a file that the cluster file does not name: %v", command, err)
			}
		}
	}
}

func TestFilesOfAClusterFileInAnotherDirectoryAreProtected(t *testing.T) {
	c := newMemoryCluster(t)
	c.editFile(t, "hosts:", "manifests: [{name: a, path: web.yaml}]\nhosts:")
	if err := errors.Join(os.Mkdir("prod", 0o700), os.Rename(clusterFile, "prod/a.yaml")); err != nil {
		t.Fatal(err)
	}
	putFile(t, "prod/web.yaml", sampleManifest)

	for _, command := range []string{"dashboard prod/a.yaml --out", "dashboard -f prod/a.yaml --out",
		"plan prod/a.yaml -o", "kubeconfig prod/a.yaml -o", "support-bundle prod/a.yaml --out",
		"backup get -f prod/a.yaml --out", "bundle export -f prod/a.yaml --out",
		"bundle push -f prod/a.yaml --save-ca"} {
		out, code := c.run(command + " prod/web.yaml")
		after, _ := os.ReadFile("prod/web.yaml")
		if code != exitUsage || string(after) != sampleManifest || !strings.Contains(out, "manifests[0].path") {
			t.Errorf("%s prod/web.yaml exits with %d; want a usage error that names the field:\n%s", command, code, out)
		}
	}
}

func TestReportsBesideTheClusterFileCanBeReplaced(t *testing.T) {
	t.Chdir(t.TempDir())
	writeOneHostFile(t, "manifests: [{name: a, path: .}]\n")
	for name, refused := range map[string]bool{"kustomization.yaml": true, "prod.html": false} {
		putFile(t, name, "resources: []\n")
		if err := checkLine("dashboard --out " + name); (err != nil) != refused {
			t.Errorf("dashboard --out %s returned %v; want refused = %t", name, err, refused)
		}
	}
}
