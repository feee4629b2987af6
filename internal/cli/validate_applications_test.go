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
		out += fmt.Sprint(err)
		if exitCode(err) != exitUsage ||
			!strings.Contains(out, "db: no such file") ||
			!strings.Contains(out, "web.yaml:5: the key is already in line 2") ||
			(format == "text" && !strings.Contains(out, "cluster.yaml:8:3: charts[0]: ")) {
			t.Errorf("invalid files, as %s: %s", format, out)
		}
	}
}

func TestValidateFindsMistakesWithoutACluster(t *testing.T) {
	const (
		namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"
		chart     = "apiVersion: v2\nname: db\nversion: 1.0.0\n"
	)
	for _, c := range []struct {
		file, content, want string
		fails               bool
	}{
		{"b.yaml", namespace, "b.yaml:1: Namespace shop is also listed at kustomization.yaml", true},
		{"b.yaml", strings.Replace(webSecret, "tiger", "5432", 1), "stringData.a must be a string", true},
		{"b.yaml", "{apiVersion: v1, kind: Pod, metadata: {name: p, ownerReferences: [{uid: u}]}}",
			"remove metadata.ownerReferences at b.yaml:1", false},
		{"b.yaml", "{apiVersion: v1, kind: Service, metadata: {name: s, uid: u}, spec: {clusterIP: 10.96.0.7}}",
			"remove spec.clusterIP", false},
		{"Chart.yaml", strings.Replace(chart, "1.0.0", "latest", 1), "expected one such as 1.2.3", true},
		{"Chart.yaml", chart + "kubeVersion: <1.30.0", "excludes all supported versions", true},
		{"Chart.yaml", chart + "kubeVersion: <1.37.0-0", "excludes Kubernetes v1.37.1", false},
		{"Chart.yaml", chart + "kubeVersion: '>= 1.21.0-0'", "", false},
	} {
		dir := t.TempDir() + "/"
		for name, content := range map[string]string{
			"a.yaml": namespace, "b.yaml": webSecret, "Chart.yaml": chart, "kustomization.yaml": "resources: [a.yaml]",
			"cluster.yaml": "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: home\n" +
				"kubernetesVersion: v1.37.1\nhosts: [{name: m1, address: 198.18.0.11, roles: [control-plane]}]\n" +
				"manifests: [{name: a, path: .}, {name: b, path: b.yaml}]\ncharts: [{name: db, chart: .}]\n",
		} {
			writeText(t, dir+name, content)
		}

		writeText(t, dir+c.file, c.content)
		out, err := runCLI("validate", dir+"cluster.yaml", "-o", "json")
		if (err != nil) != c.fails ||
			!strings.Contains(out, c.want) ||
			(c.want == "" && strings.Contains(out, c.file)) {
			t.Errorf("%s: got %v and %s, want %s", c.content, err, out, c.want)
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
