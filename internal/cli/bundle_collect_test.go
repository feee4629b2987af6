package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/kubewright/kubewright/internal/bundle"
	chosen "github.com/kubewright/kubewright/internal/operation/bundles"
)

const collectedCluster = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: demo
hosts:
- {name: a, address: 192.0.2.1, roles: [control-plane, worker]}
`

func writeCollectFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for file, content := range files {
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(content), 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}
}

// publishImage pushes an index with a random image for each architecture, and returns the index's digest.
func publishImage(t *testing.T, tag string, architectures ...string) string {
	t.Helper()
	var index v1.ImageIndex = empty.Index
	for _, architecture := range architectures {
		image, err := random.Image(100, 2)
		if err != nil {
			t.Fatal(err)
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image,
			Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: architecture}}})
	}

	ref, err := name.NewTag(tag)
	if err == nil {
		err = remote.WriteIndex(ref, index)
	}
	digest, digestErr := index.Digest()
	if err != nil || digestErr != nil {
		t.Fatal(err, digestErr)
	}
	return digest.String()
}

// expectBundle runs a bundle command that must succeed and print the given texts. It returns the standard output.
func expectBundle(t *testing.T, store, command string, texts ...string) string {
	t.Helper()
	stdout, stderr, err := runBundle(store, command)
	for _, text := range append(texts, "") {
		if err != nil || !strings.Contains(stdout+stderr, text) {
			t.Fatalf("%s: %v; want %q in:\n%s%s", command, err, text, stdout, stderr)
		}
	}
	return stdout
}

func TestCollectExportAndPush(t *testing.T) {
	t.Chdir(t.TempDir())
	var down atomic.Bool
	var downloads atomic.Int32
	origin := testRegistry(t, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
			if down.Load() && strings.Contains(r.URL.Path, "/nginx/") {
				w.WriteHeader(http.StatusNotFound)
				return true
			}
			downloads.Add(1)
		}
		return false
	})
	publishImage(t, origin+"/hub/library/nginx:latest", "amd64", "arm64")
	whole := publishImage(t, origin+"/hub/team/whole:1", "amd64")
	partial := publishImage(t, origin+"/hub/team/partial:1", "arm64", "amd64")
	writeCollectFiles(t, map[string]string{
		"cluster.yaml": collectedCluster +
			"manifests:\n- {name: web, path: web.yaml, images: [team/partial@" + partial + "]}\n",
		"web.yaml": `apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  containers:
  - {name: a, image: nginx}
  - {name: b, image: "team/whole:1@` + whole + `"}
  - {name: c, image: "registry.example/one:1"}
  - {name: d, image: auto}
`})
	store := platformStore(t, "amd64")
	bundles := expectBundle(t, store, "list -o json")
	index, _ := os.ReadFile(filepath.Join(store, "index.json"))
	collect := "collect --exclude auto --mirror docker.io=http://" + origin + "/hub"

	down.Store(true)
	if _, _, err := runBundle(store, collect); !strings.Contains(fmt.Sprint(err), "library/nginx:latest of web") {
		t.Fatalf("a missing layer: %v", err)
	}
	down.Store(false)
	first := expectBundle(t, store, collect, "image docker.io/library/nginx:latest for linux/amd64\n",
		"image docker.io/team/whole@"+whole, "image registry.example/one:1 is in the bundle",
		"Warning: web: nodes always pull docker.io/library/nginx:latest",
		"Collected 0 charts and 3 images for cluster demo")
	if again := expectBundle(t, store, collect); again != first || downloads.Load() != 9 {
		t.Errorf("3 runs downloaded %d blobs instead of 9; the last printed:\n%s", downloads.Load(), again)
	}
	// Earlier releases read only this index.
	if now, _ := os.ReadFile(filepath.Join(store, "index.json")); string(now) != string(index) ||
		expectBundle(t, store, "list -o json") != bundles {
		t.Error("collecting changed the bundles")
	}
	digest := first[strings.LastIndex(first, "sha256:"):]
	expectBundle(t, store, "prune --yes", "Nothing to remove")
	expectBundle(t, store, "export --out site", "Collection demo: 0 charts, 3 images", digest)
	if out := expectBundle(t, store, "export --out bare --collections="); strings.Contains(out, "Collection") {
		t.Errorf("exported without collections:\n%s", out)
	}
	if err := os.RemoveAll(store); err != nil {
		t.Fatal(err)
	}

	site := filepath.Join(t.TempDir(), "store")
	expectBundle(t, site, "import site", digest)
	expectBundle(t, site, "verify", "checked collection demo", " 0 missing or damaged")
	expectBundle(t, site, "list", "COLLECTION", "v1.2.3")
	target := testRegistry(t, nil)
	expectBundle(t, site, "push http://"+target+"/k8s", "{host: docker.io, mirrors:",
		"Warning: nodes cannot pull docker.io/team/partial@")
	for _, image := range []string{"library/nginx:latest", "team/whole@" + whole} {
		ref, err := name.ParseReference(target + "/k8s/" + image)
		if err == nil {
			_, err = remote.Image(ref)
		}
		if err != nil {
			t.Errorf("pulling %s: %v", image, err)
		}
	}

	var collections []bundle.Collection
	if err := json.Unmarshal([]byte(expectBundle(t, site, "list --collected -o json")), &collections); err != nil {
		t.Fatal(err)
	}
	opened, err := bundle.Open(site)
	if err != nil {
		t.Fatal(err)
	}
	manifest := collections[0].Images[0].Manifests[0].Digest
	if blob, err := (chosen.Blobs{Store: opened}).Open(manifest.String()); err != nil || blob.Close() != nil {
		t.Errorf("apply cannot read a collected blob: %v", err)
	}
	writeCollectFiles(t, map[string]string{opened.Collected().BlobPath(manifest): "damaged"})
	if out, _, err := runBundle(site, "verify"); err == nil ||
		!strings.Contains(out, "collection demo: image docker.io") {
		t.Errorf("verifying a damaged image: %v\n%s", err, out)
	}
	if _, _, err := runBundle(site, "prune --yes"); !strings.Contains(fmt.Sprint(err), "nothing was removed") {
		t.Errorf("pruning with a damaged image: %v", err)
	}
	expectBundle(t, site, "import site")
	expectBundle(t, site, "verify")
	expectBundle(t, site, "prune --yes --collection demo", "collection demo\n15 blobs")
	if out := expectBundle(t, site, "verify"); strings.Contains(out, "demo") {
		t.Errorf("the collection is still there:\n%s", out)
	}
}

// TestCollectChart uses the helm on PATH. Without one, it checks the error instead.
func TestCollectChart(t *testing.T) {
	t.Chdir(t.TempDir())
	origin := testRegistry(t, nil)
	pod := func(name, hook, image string) string {
		return fmt.Sprintf("apiVersion: v1\nkind: Pod\nmetadata: {name: %s, annotations: {%s}}\n"+
			"spec:\n  containers:\n  - name: a\n    image: %s/%s\n", name, hook, origin, image)
	}

	writeCollectFiles(t, map[string]string{
		"cluster.yaml":            collectedCluster + "charts:\n- {name: web, chart: ./web, values: {tag: v2}}\n",
		"web/Chart.yaml":          "apiVersion: v2\nname: web\nversion: 1.0.0\n",
		"web/values.yaml":         "tag: v1\n",
		"web/templates/main.yaml": pod("main", "", "main:{{ .Values.tag }}"),
		"web/templates/hook.yaml": "{{ if .Release.IsUpgrade }}\n" +
			pod("hook", "helm.sh/hook: pre-upgrade", "hook:1") + "{{ end }}\n",
		"web/templates/test.yaml": pod("test", "helm.sh/hook: test", "test:1"),
	})

	publishImage(t, origin+"/main:v2", "amd64", "arm64")
	publishImage(t, origin+"/hook:1", "amd64")
	store := filepath.Join(t.TempDir(), "store")
	if _, err := exec.LookPath("helm"); err == nil {
		expectBundle(t, store, "collect --platform linux/amd64,linux/arm64", "/main:v2 for linux/amd64, linux/arm64",
			"/hook:1 exists only for linux/amd64", "0 charts and 2 images")
	}
	t.Setenv("PATH", t.TempDir())
	if _, _, err := runBundle(store, "collect"); !strings.Contains(fmt.Sprint(err), "install Helm") {
		t.Errorf("without helm: %v", err)
	}
}

// Helm quotes a value that does not match the chart's schema.
func TestCollectHidesValues(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	writeCollectFiles(t, map[string]string{
		"cluster.yaml":   collectedCluster + "charts:\n- {name: web, chart: ./web, values: {dsn: hunter22}}\n",
		"web/Chart.yaml": "apiVersion: v2\nname: web\nversion: 1.0.0\n",
		"helm":           "#!/bin/sh\necho \"at '/dsn': 'hunter22' does not match pattern\" >&2\nexit 1\n",
	})

	if err := os.Chmod("helm", 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	_, _, err := runBundle(filepath.Join(dir, "store"), "collect")
	if !strings.Contains(fmt.Sprint(err), "at '/dsn': '(not shown)' does not match") {
		t.Errorf("bundle collect returned %v; want Helm's error with the value masked", err)
	}
}
