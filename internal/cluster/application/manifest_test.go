package application

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// tree maps paths to contents. "-> target" makes a symbolic link.
type tree map[string]string

// write creates the files, and returns the function that resolves their paths.
func (files tree) write(t *testing.T) func(string) string {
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
	return resolve
}

func webManifest() *v1alpha1.Cluster {
	return &v1alpha1.Cluster{Manifests: []v1alpha1.Manifest{
		{Name: "web", Path: "web", Namespace: "shop", Timeout: "2m"}}}
}

func secret(name string) string {
	return "apiVersion: v1\nkind: Secret\nmetadata: {name: " + name + "}\nstringData: {a: tiger}\n"
}

func TestManifestObjects(t *testing.T) {
	const item = "- {apiVersion: v1, kind: Secret, metadata: {name: %s}}\n"
	inUTF16 := "\xff\xfe"
	for _, r := range secret("a") {
		inUTF16 += string(r) + "\x00"
	}

	for _, c := range []struct {
		files tree
		want  string
	}{
		{tree{"web": "# comment\n---\n" + secret("a") + "---\n---\n" + secret("b")}, "web:3 a, web:9 b"},
		{tree{"web": "\ufeff" + strings.ReplaceAll(secret("a")+"---\n"+secret("b"), "\n", "\r\n")}, "web:1 a, web:6 b"},
		{tree{"web": secret("a") + "---\nkind: List\nitems:\n"}, "web:1 a"},
		{tree{"web": inUTF16}, "web:1 a"},
		{tree{"web": "kind: List\nitems:\n" + fmt.Sprintf(item+item, "a", "b")}, "web:3 a, web:4 b"},
		{tree{"web": "{\"kind\": \"SecretList\", \"items\": [\n" +
			`{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}}]}`}, "web:2 a"},
		{tree{"web": "{apiVersion: x.example/v1, kind: AllowList, metadata: {name: a}, items: [1]}"}, "web:1 a"},
		{tree{"web": secret("a") + "---\n" + secret("a, namespace: other")}, "web:1 a, web:6 a"},
		{tree{"web": secret("a, generateName: a-")}, "web:1 a"},
		{tree{"web/b.yml": secret("b"), "web/a/z.YAML": secret("a"), "web/c.json": "-> ../c", "c": secret("c"),
			"web/d": "-> ../shared", "shared/d.yaml": secret("d"), "web/empty.yaml": "", "web/README.md": "[",
			"web/.hidden.yaml": "[", "web/.git/x.json": "[", "web/.#b.yml": "-> gone", "web/b.yml~": "["},
			"web/a/z.YAML:1 a, web/b.yml:1 b, web/c.json:1 c, web/d/d.yaml:1 d"},
	} {
		m := Load(webManifest(), c.files.write(t), nil, nil).Manifests[0]
		var got []string
		for _, o := range m.Objects {
			var object struct{ Metadata struct{ Name string } }
			if err := json.Unmarshal(o.JSON, &object); err != nil {
				t.Fatal(err)
			}
			got = append(got, fmt.Sprintf("%s:%d %s", o.File, o.Line, object.Metadata.Name))
		}
		if strings.Join(got, ", ") != c.want || m.Err != nil || m.Wait != 2*time.Minute {
			t.Errorf("%q: got %q, %v, %v; want %s", c.files, got, m.Wait, m.Err, c.want)
		}
	}
}

func TestIdenticalCopiesCountOnce(t *testing.T) {
	files := tree{"web/a.yaml": secret("a"), "web/b.yaml": "# copy\n" + secret("'a'")}
	m := Load(webManifest(), files.write(t), nil, nil).Manifests[0]
	if m.Err != nil || len(m.Objects) != 1 || len(m.EmptyFiles) > 0 {
		t.Errorf("Load() of two copies of a Secret = %+v; want one object and no empty files", m)
	}
}

func TestManifestErrors(t *testing.T) {
	var many strings.Builder
	for i := range maxObjects + 1 {
		fmt.Fprintf(&many, `{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s%d"}}`+"\n", i)
	}

	for _, c := range []struct {
		files tree
		want  string
	}{
		{nil, "web: no such file or directory"},
		{tree{"web": "# nothing\n---\n"}, "web: no Kubernetes objects found"},
		{tree{"web": "{kind: List, items: []}"}, "web: no Kubernetes objects found"},
		{tree{"web/a.txt": secret("a")}, "web: no Kubernetes objects found"},
		{tree{"web/a.yaml": secret("a"), "web/b.yaml": "\n" + secret("a, namespace: shop")},
			"web/b.yaml:2: Secret a is already defined at web/a.yaml:1"},
		{tree{"web": secret("a") + secret("b")}, "web:5: the key is already in line 1"},
		{tree{"web": secret("a") + "---\ntiger"}, "web:6: expected a Kubernetes object"},
		{tree{"web": "kind: List\nitems:\n- tiger"}, "web:3: expected a Kubernetes object"},
		{tree{"web": "password: tiger"}, "web:1: the object has no apiVersion"},
		{tree{"web": "apiVersion: v1\nkind: Secret\nmetadata: tiger"}, "web:1: the object has no metadata.name"},
		{tree{"web": secret("123")}, "web:1: metadata.name is not a string"},
		{tree{"web": secret("null, generateName: a-")}, "web:1: metadata.generateName"},
		{tree{"web": "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization"}, "web:1: a kustomization"},
		{tree{"web/a.yaml": secret("a"), "web/kustomization.yaml": ""}, ErrNotLoaded.Error()},
		{tree{"web/a/kustomization.yaml": ""}, "web/a/kustomization.yaml: a kustomization is built only if"},
		{tree{"web/c.yaml": "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster"}, "web/c.yaml:1: this is a cluster"},
		{tree{"web/Chart.yaml": ""}, "web/Chart.yaml: the directory is a Helm chart"},
		{tree{"web/a.yaml": secret("a"), "web/more": "-> ../unmounted"}, "web/more: no such file"},
		{tree{"web/loop": "-> ."}, "web: directories are nested more than 32 deep"},
		{tree{"web/a\x1b.yaml": "a: b: c"}, "web/a\ufffd.yaml:1: invalid YAML"},
		{tree{"web": many.String()}, "web:5001: the manifest has more than 5000 objects"},
	} {
		m := Load(webManifest(), c.files.write(t), nil, nil).Manifests[0]
		got := fmt.Sprint(m.Err)
		if !strings.HasPrefix(got, c.want) || strings.Contains(got, "tiger") || m.Objects != nil {
			t.Errorf("got %d objects and %s, want %s", len(m.Objects), got, c.want)
		}
	}
}

func TestUnreadableFiles(t *testing.T) {
	for want, create := range map[string]func(string) error{
		"web: not a regular file": func(path string) error { return syscall.Mkfifo(path, 0o600) },
		"web: larger than the limit of 16 MiB": func(path string) error {
			return errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, int64(maxFile)+1))
		},
	} {
		resolve := tree{}.write(t)
		if err := create(resolve("web")); err != nil {
			t.Fatal(err)
		}
		if err := Load(webManifest(), resolve, nil, nil).Manifests[0].Err; fmt.Sprint(err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestDigest(t *testing.T) {
	digest := func(content string) string {
		return Load(webManifest(), tree{"web": content}.write(t), nil, nil).Digest()
	}
	if digest(secret("a")) != digest("# comment\n"+secret("a")) {
		t.Error("a comment changes the digest")
	}
	if digest(secret("a")) == digest(strings.Replace(secret("a"), "tiger", "lion", 1)) {
		t.Error("a Secret's content does not change the digest")
	}
	if got := (Set{}).Digest(); got != "" {
		t.Errorf("an empty set has the digest %s", got)
	}
}

func FuzzManifest(f *testing.F) {
	for _, seed := range []string{secret("a") + "---\n" + secret("b"), "\xff\xfea\x00", "a: &a [*a]",
		"kind: List\n<<: {items: [&a {apiVersion: v1, kind: A, metadata: {name: a}}, *a]}",
		`{"kind": "List", "items": [{"apiVersion": "v1", "kind": "A", "metadata": {"name": "a"}}]} {}`} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, content []byte) {
		p := newManifestParser("default")
		if err := p.parse(file{name: "f"}, content); err != nil {
			if !strings.HasPrefix(err.Error(), "f:") || strings.ContainsFunc(err.Error(), unicode.IsControl) {
				t.Errorf("parse(%q) = %q; want an error that names the file and has no control characters",
					content, err)
			}
			return
		}

		for _, o := range p.objects {
			var object map[string]any
			if err := json.Unmarshal(o.JSON, &object); err != nil || o.Line < 1 {
				t.Fatalf("line %d: %v", o.Line, err)
			}
			if _, problem := identify(object); problem != "" {
				t.Errorf("identify(%s) reports %q; want no problem for a parsed object", o.JSON, problem)
			}
		}
	})
}
