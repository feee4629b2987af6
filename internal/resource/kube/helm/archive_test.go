package helm

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// Pack returns the archive of a chart with the given files.
func Pack(t testing.TB, files map[string]string) []byte { return packAt(t, gzip.BestSpeed, files) }

func packAt(t testing.TB, level int, files map[string]string) []byte {
	t.Helper()
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, level)
	w := tar.NewWriter(z)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		h := &tar.Header{Name: "chart/" + name, Mode: 0o644, Size: int64(len(files[name]))}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(files[name])); err != nil {
			t.Fatal(err)
		}
	}

	if w.Close() != nil || z.Close() != nil {
		t.Fatal("cannot finish the archive")
	}
	return b.Bytes()
}

func parseYAML(t testing.TB, text string) (m map[string]any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &m); err != nil {
		t.Fatal(err)
	}
	return m
}

// Umbrella returns a chart whose subcharts each have a file NAME.yaml in their crds directory.
func Umbrella(t testing.TB) []byte {
	const head = "apiVersion: v2\nversion: 1.0.0\nname: "
	return Pack(t, map[string]string{
		"Chart.yaml": head + `top
dependencies:
- {name: db, version: 1.0.0, alias: store, condition: "store.enabled,global.store"}
- {name: extra, version: 1.0.0, condition: extra.enabled, tags: [a, b]}`,
		"crds/top.yaml": "{}", "crds/README.md": "",
		"charts/db-1.0.0.tgz": string(Pack(t, map[string]string{
			"Chart.yaml":   head + "db\ndependencies: [{name: inner, version: 1.0.0, condition: inner.enabled}]",
			"crds/db.yaml": "{}", "charts/inner/Chart.yaml": head + "inner", "charts/inner/crds/inner.yaml": "{}",
			"charts/inner/values.yaml": "enabled: false"})),
		"charts/extra/Chart.yaml": head + "extra", "charts/extra/crds/extra.yaml": "{}",
		"charts/plain/Chart.yaml": head + "plain", "charts/plain/crds/plain.yaml": "{}",
		"charts/_off/Chart.yaml": head + "off", "charts/_off/crds/off.yaml": "{}",
	})
}

// UmbrellaCases maps values to the sorted names of the charts that they enable. TestSubchartsMatchHelm checks the same
// cases against helm.
var UmbrellaCases = map[string]string{
	"{}":                      "db extra plain top",
	"store: {enabled: false}": "extra plain top",
	"db: {enabled: false}":    "db extra plain top",
	"global: {store: false}":  "extra plain top",
	"{global: {store: false}, store: {enabled: true}}": "db extra plain top",
	"store: {inner: {enabled: true}}":                  "db extra inner plain top",
	"tags: {a: false}":                                 "db plain top",
	"tags: {a: false, b: true}":                        "db extra plain top",
	"{tags: {a: false}, extra: {enabled: true}}":       "db extra plain top",
}

func TestEnabledCRDs(t *testing.T) {
	c, err := readChart(Umbrella(t))
	if err != nil {
		t.Fatal(err)
	}

	for values, want := range UmbrellaCases {
		var names []string
		for _, f := range c.enabledCRDs(parseYAML(t, values)) {
			name, _, _ := strings.Cut(f.path, "/")
			names = append(names, name)
		}
		if slices.Sort(names); strings.Join(names, " ") != want {
			t.Errorf("%s: got %v, want %s", values, names, want)
		}
	}
}

// An upgrade may regenerate passwords, so only a real change may alter the digest.
func TestDigest(t *testing.T) {
	files := map[string]string{"Chart.yaml": "name: a", "templates/a.yaml": "a"}
	digest := func(archive []byte, values string) string {
		want, err := Release{Archive: archive, Values: []byte(values)}.parse()
		if err != nil {
			t.Fatal(err)
		}
		return want.digest
	}

	archive := Pack(t, files)
	if digest(archive, `{"a":1,"b":2}`) != digest(packAt(t, gzip.NoCompression, files), `{"b": 2, "a": 1}`) {
		t.Error("the digest depends on the compression or on the order of values")
	}
	if digest(archive, "") != digest(archive, "{}") || digest(archive, "null") != digest(archive, "{}") {
		t.Error("the digest distinguishes kinds of empty values")
	}
	files["templates/a.yaml"] = "b"
	if d := digest(archive, "{}"); d == digest(Pack(t, files), "{}") || d == digest(archive, `{"a":1}`) {
		t.Error("the digest ignores a template or a value")
	}
}

// Releases in clusters have this label, and a different digest would upgrade them.
func TestDigestMatchesEarlierReleases(t *testing.T) {
	const stored = "764675820b1a8a920268ea4d21f397c9be8d7bb7"
	for _, name := range []string{"shop-go1.26.tgz", "shop-go1.27.tgz"} {
		archive, err := os.ReadFile("../../../cluster/application/testdata/stored/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := (Release{Archive: archive}).parse(); err != nil || got.digest != stored {
			t.Errorf("%s: parse() has the digest %s, %v; want %s", name, got.digest, err, stored)
		}
	}
}

func FuzzParseChart(f *testing.F) {
	f.Add("name: a\ndependencies: [{name: b, condition: x.y, tags: [t]}]", "x: {y: false}", "kind: List\nitems: [{}]")
	f.Add("name: a", "tags: {t: []}", "---\n# Source: a\n{apiVersion: v1, kind: Secret, metadata: {name: a}}")
	f.Fuzz(func(t *testing.T, metadata, values, crd string) {
		_, _ = Release{Archive: []byte(metadata)}.parse()
		_, _ = Release{Archive: Pack(t, map[string]string{"Chart.yaml": metadata, "values.yaml": values,
			"charts/b/Chart.yaml": "name: b", "charts/b/crds/a.yaml": crd, "crds/a.yaml": crd})}.parse()
	})
}
