package kustomize

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

// tree maps paths to contents. "-> target" makes a symbolic link.
type tree map[string]string

const top = "web/kustomization.yaml"

// load reads the directory web as a manifest. Files that end in .enc are encrypted.
func (files tree) load(t *testing.T, decrypt func(string) ([]byte, error)) application.Manifest {
	t.Helper()
	dir := t.TempDir()
	resolve := func(name string) string { return filepath.Join(dir, name) }
	for name, content := range files {
		err := os.MkdirAll(filepath.Dir(resolve(name)), 0o755)
		if target, isLink := strings.CutPrefix(content, "-> "); isLink {
			err = errors.Join(err, os.Symlink(target, resolve(name)))
		} else {
			err = errors.Join(err, os.WriteFile(resolve(name), []byte(content), 0o644))
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	return application.Load(&v1alpha1.Cluster{Manifests: []v1alpha1.Manifest{{Name: "web", Path: "web"}},
		Decryption: v1alpha1.Decryption{Command: []string{"unused"}, Suffixes: []string{".enc"}}},
		resolve, decrypt, Build).Manifests[0]
}

// wantError checks that the build fails with a message, which must not quote the secret "tiger".
func (files tree) wantError(t *testing.T, want string) {
	t.Helper()
	m := files.load(t, nil)
	if got := fmt.Sprint(m.Err); !strings.Contains(got, want) || strings.Contains(got, "tiger") || m.Objects != nil {
		t.Errorf("%.200q: got %d objects and %s, want %s", files, len(m.Objects), got, want)
	}
}

func wantContent(t *testing.T, m application.Manifest, parts ...string) {
	t.Helper()
	if m.Err != nil {
		t.Fatal(m.Err)
	}
	var all []byte
	for _, o := range m.Objects {
		all = append(all, o.JSON...)
	}

	for _, part := range parts {
		if !bytes.Contains(all, []byte(part)) {
			t.Errorf("%s is missing from %s", part, all)
		}
	}
}

const (
	secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {a: tiger}\n"
	pod    = "apiVersion: v1\nkind: Pod\nmetadata: {name: p}\n" +
		"spec: {containers: [{name: c, image: shop, envFrom: [{configMapRef: {name: settings}}]}]}\n"
)

func builtin(kind, fields string) string {
	return "apiVersion: builtin\nkind: " + kind + "\nmetadata: {name: b}\n" + fields + "\n"
}

func TestOverlayIsBuilt(t *testing.T) {
	m := tree{
		top: `resources: [../base, empty.yaml]
components: [../extra]
namespace: shop
images: [{name: shop, newTag: v2}]
transformers: [prefix.yaml]
patches: [{target: {kind: Pod}, patch: '[{"op": "add", "path": "/spec/priority", "value": 7}]'}]
configMapGenerator: [{name: settings, literals: ["url=https://shop.test"], files: [logo=logo@2x.txt]}]`,
		"web/prefix.yaml": builtin("PrefixTransformer", "prefix: prod-\nfieldSpecs: [{path: metadata/name}]"),
		"web/logo@2x.txt": "[not YAML", "web/unlisted.yaml": "[", "web/empty.yaml": "",
		"base/Kustomization": "resources: [pod.yaml]", "base/pod.yaml": pod,
		"extra/kustomization.yml": "kind: Component\ncommonAnnotations: {team: a}",
	}.load(t, nil)
	wantContent(t, m, `"name":"prod-p","namespace":"shop"`, `"image":"shop:v2"`, `"priority":7`, `"team":"a"`,
		`"configMapRef":{"name":"prod-settings-`, `"logo":"[not YAML"`, "https://shop.test")
	if len(m.Objects) != 2 || m.Objects[0].Source() != top || m.Objects[0].EncryptedSum != nil ||
		fmt.Sprint(m.EmptyFiles) != "[web/empty.yaml]" {
		t.Errorf("loaded %+v; want two objects from %s without an encrypted sum, and the empty file web/empty.yaml",
			m, top)
	}
}

func TestNothingIsDownloaded(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the build requested %s", r.URL)
	}))
	defer server.Close()

	t.Setenv("PATH", t.TempDir()) // no git
	expand := strings.NewReplacer("URL", server.URL+"/tiger/a", "UPPER", strings.ToUpper(server.URL)+"/a/b",
		"REPO", "file://"+t.TempDir()).Replace
	const want = "only local files are read"
	for _, text := range []string{
		"resources: ['URL']", "Resources: ['UPPER']", "resources: ['REPO']", "bases: ['git::URL']",
		"components: ['REPO']", "crds: ['URL']", "configurations: ['URL']", "openapi: {path: 'URL'}",
		"patches: [{path: 'URL'}]", "patchesJson6902: [{path: 'URL', target: {name: a}}]",
		"patchesStrategicMerge: ['URL']", "replacements: [{path: 'URL'}]", "generators: ['URL']",
		"transformers: ['REPO']", "validators: ['URL']", "configMapGenerator: [{name: a, files: ['k=URL']}]",
		"secretGenerator: [{name: a, envs: ['URL']}]", "secretGenerator: [{name: a, env: 'URL'}]",
	} {
		tree{top: expand(text)}.wantError(t, want)
		tree{top: "resources: [../b]", "b/kustomization.yaml": "-> real", "b/real": expand(text)}.wantError(t, want)
	}

	for kind, fields := range map[string]string{
		"PatchTransformer": "path: URL", "PatchStrategicMergeTransformer": "paths: ['URL']",
		"ReplacementTransformer": "replacements: [{path: 'URL'}]", "ValueAddTransformer": "targetFilePath: URL",
		"ConfigMapGenerator": "files: ['URL']",
	} {
		config := builtin(kind, expand(fields))
		tree{top: "transformers: [t]", "web/t": config}.wantError(t, want)
		tree{top: fmt.Sprintf("generators: [%q]", config)}.wantError(t, want)
	}
}

func TestGitAddressesWithoutSchemeAreRemote(t *testing.T) {
	for name, want := range map[string]bool{"github.com/a/b": true, "github.com:a/b": true, "git@a.test:a/b": true,
		"./github.com/a/b": false, "../base": false, "./a@b": false} {
		if remoteBase.MatchString(name) != want {
			t.Errorf("%s: want %t", name, want)
		}
	}
}

// A new version may load files through fields that are not checked yet.
func TestReferencesWereReviewedForThisLibrary(t *testing.T) {
	mod, err := os.ReadFile("../../../go.mod")
	if err != nil || !bytes.Contains(mod, []byte("sigs.k8s.io/kustomize/api v0.21.3\n")) {
		t.Errorf("compare references.go with the library's calls of Loader.Load and Loader.New, and update the "+
			"version in this test (%v)", err)
	}
}

func TestErrorsNameTheCauseAndNoSecret(t *testing.T) {
	aliases := "a0: &a0 " + strings.Repeat("x", 1<<16) + "\n"
	for i := range 4 {
		aliases += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 9))
	}

	const one = "resources: [a]\n"
	for _, c := range []struct {
		files tree
		want  string
	}{
		{tree{top: "helmCharts: [{name: a}]"}, top + ": Kustomize cannot run Helm"},
		{tree{top: "generators: [g]", "web/g": builtin("HelmChartInflationGenerator", "")}, "cannot run Helm"},
		{tree{top: "generators: [g]", "web/g": "apiVersion: a.test/v1\nkind: Exec\nmetadata: {name: a}"},
			"web/g: Exec is a plugin"},
		{tree{top: "transformers: [d]", "web/d/kustomization.yaml": one}, "cannot be directories"},
		{tree{top: "resource: [a]"}, `unknown field "resource"`},
		{tree{top: one + one}, top + ":2: the key is already in line 1"},
		{tree{top: ""}, "kustomization.yaml is empty"},
		{tree{top: one}, "web/a: no such file"},
		{tree{top: one, "web/a": ""}, "no Kubernetes objects found"},
		{tree{top: one, "web/a": secret + "b: *tiger"}, "web/a:5: an alias has no anchor"},
		{tree{top: one, "web/a": "-> ../outside", "outside": secret}, "is not in or below"},
		{tree{top: "resources: [.]"}, "cycle detected"},
		{tree{top: "resources: [a, b]", "web/a": secret, "web/b": secret}, "already registered id: Secret"},
		{tree{top: "secretGenerator: [{name: a, literals: [tiger]}]"}, "the reason is not shown"},
		{tree{top: "patchesStrategicMerge: ['password: tiger']"}, "Kustomize failed"},
		{tree{top: one, "web/a": secret + aliases}, "with YAML aliases expanded"},
		{tree{top: fmt.Sprintf("patches: [{patch: %q}]", aliases)}, "with YAML aliases expanded"},
		{tree{top: one, "web/a": strings.Repeat(secret+"---\n", 2000)}, "more than 2000 YAML documents"},
		{tree{top: "configMapGenerator: [{name: a, files: [" + strings.Repeat("a, ", 65) + "]}]",
			"web/a": strings.Repeat("x", 1<<20)}, "larger than the limit of 64 MiB"},
	} {
		c.files.wantError(t, c.want)
	}
}

func TestEncryptedFilesAreDecrypted(t *testing.T) {
	files := tree{top: "resources: [p, s.enc]\nsecretGenerator: [{name: g, envs: [env.enc]}]\n" +
		"patches: [{path: patch}]", "web/p": pod, "web/s.enc": "x", "web/env.enc": "y",
		"web/patch": strings.Replace(secret, "a: tiger", "b: plain", 1)}
	decrypt := func(path string) ([]byte, error) {
		return []byte(tree{"s.enc": secret, "env.enc": "k=lion\n"}[filepath.Base(path)]), nil
	}
	m := files.load(t, decrypt)
	wantContent(t, m, `{"a":"tiger","b":"plain"}`, `"k":"bGlvbg=="`)
	if checked := files.load(t, nil); checked.Err != nil || checked.Objects != nil {
		t.Errorf("without running the command: %+v", checked)
	}

	failed := files.load(t, func(string) ([]byte, error) { return nil, errors.New("no key") })
	if got := fmt.Sprint(failed.Err); got != "web/s.enc: decryption.command failed: no key" {
		t.Errorf("with a failing command: %s", got)
	}

	files[top] += "\nnamespace: other"
	changed := files.load(t, decrypt)
	wantContent(t, changed, "other")
	for i, o := range m.Objects {
		if o.EncryptedSum == nil || bytes.Equal(o.EncryptedSum, changed.Objects[i].EncryptedSum) {
			t.Errorf("object %d is not marked as encrypted, or its sum ignores the plain files", i)
		}
	}
}

func TestCarriageReturnsSeparateDocuments(t *testing.T) {
	const configMap = "apiVersion: v1\rkind: ConfigMap\rmetadata: {name: %s}\r"
	m := tree{top: "resources: [r.yaml]\n",
		"web/r.yaml": fmt.Sprintf(configMap+"---\r"+configMap, "a", "b")}.load(t, nil)
	if m.Err != nil || len(m.Objects) != 2 {
		t.Errorf("got %d objects, %v; want 2", len(m.Objects), m.Err)
	}
}
