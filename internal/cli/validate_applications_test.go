package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const webSecret = "apiVersion: v1\nkind: Secret\nmetadata: {name: web}\nstringData: {a: tiger}\n"

func writeText(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestValidateReadsApplications(t *testing.T) {
	dir := t.TempDir()
	file := dir + "/cluster.yaml"
	const head = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: home\n" +
		"hosts: [{name: m1, address: 198.18.0.11, roles: [control-plane]}]\nmanifests:\n- {name: web, path: web.yaml}\n"
	writeText(t, file, head)
	writeText(t, dir+"/web.yaml", webSecret)
	if out, err := runCLI("validate", file); err != nil {
		t.Errorf("valid files: %s%v", out, err)
	}
	writeText(t, file, head+"charts:\n- {name: db, chart: db}\n")
	writeText(t, dir+"/web.yaml", webSecret+"kind: Secret\n")
	for _, format := range []string{"text", "json"} {
		out, err := runCLI("validate", file, "-o", format)
		if out += fmt.Sprint(err); exitCode(err) != exitUsage || !strings.Contains(out, "db: no such file") ||
			!strings.Contains(out, "web.yaml:5: the key is already in line 2") ||
			format == "text" && !strings.Contains(out, "cluster.yaml:8:3: charts[0]: ") {
			t.Errorf("invalid files, as %s: %s", format, out)
		}
	}
}

func TestSavedPlanPinsApplications(t *testing.T) {
	c := newMemoryCluster(t)
	c.arch = "amd64"
	content, err := os.ReadFile(clusterFile)
	if err != nil {
		t.Fatal(err)
	}
	writeText(t, clusterFile, string(content)+"\nmanifests: [{name: web, path: web.yaml}]\n")
	writeText(t, "web.yaml", webSecret)
	c.run("plan --out web.plan")
	writeText(t, "web.yaml", strings.Replace(webSecret, "tiger", "lion", 1))
	if out, code := c.run("apply web.plan"); code == 0 || !strings.Contains(out, "changed since the plan was saved") {
		t.Errorf("after a Secret changed, apply exited with %d:\n%s", code, out)
	}
	writeText(t, "web.yaml", webSecret)
	if out, code := c.run("apply web.plan"); code != 0 {
		t.Errorf("with the original Secret, apply exited with %d:\n%s", code, out)
	}
	if err := os.Remove("web.yaml"); err != nil {
		t.Fatal(err)
	}
	if out, code := c.run("apply web.plan"); code == 0 || !strings.Contains(out, "or cannot be read") {
		t.Errorf("without the file, apply exited with %d:\n%s", code, out)
	}
}
