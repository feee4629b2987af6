package build

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestExperimentalReleaseIsChosenOnlyByName(t *testing.T) {
	dir := t.TempDir()
	const rest = "platforms: [linux/amd64]\ncomponents:\n" +
		"  thing: {version: v1.0.0, date: 2026-01-02T03:04:05Z, source: the newest}\n"
	write(t, filepath.Join(dir, "v1.37.yaml"), "kubernetes: v1.37.3\n"+rest)
	write(t, filepath.Join(dir, "v1.38.yaml"), "kubernetes: v1.38.0-rc.0\nexperimental: it is new\n"+rest)
	releases, err := Releases(dir)
	if err != nil {
		t.Fatal(err)
	}

	const refused = ""
	for _, c := range []struct{ version, built, pulled string }{
		{"", "v1.37.3", "v1.37.3"},
		{"v1.38", "v1.38.0-rc.0", "v1.38.0"},
		{"v1.38.0-rc.0", "v1.38.0-rc.0", refused},
		{"v1.38.0-rc.1", refused, refused},
		{"v1.38.0", refused, "v1.38.0"},
		{"v1.38.2", refused, "v1.38.2"},
	} {
		if r, err := choose(releases, c.version, "linux/amd64"); r.Kubernetes != c.built {
			t.Errorf("choose(%q) = %q, %v; want %q", c.version, r.Kubernetes, err, c.built)
		}
		if r, err := chooseForPull(releases, c.version, "linux/amd64"); r.Kubernetes != c.pulled {
			t.Errorf("chooseForPull(%q) = %q, %v; want %q", c.version, r.Kubernetes, err, c.pulled)
		}
	}

	// A plan asks for this build if the cluster uses Docker or CRI-O, which no pull can provide.
	const advice = "build the release candidate with --kubernetes v1.38.0-rc.0"
	if _, err := choose(releases, "v1.38.0", "linux/amd64"); err == nil || !strings.Contains(err.Error(), advice) {
		t.Errorf("choose(v1.38.0) = %v; want an error with %q", err, advice)
	}
}

func TestSourceEditsChangeOnlyTheirComponent(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	u := newUpstream(t)
	u.thing("v1.0.0")
	distro := t.TempDir()
	u.distro(distro, "v1.0.0")
	store := t.TempDir()
	build(t, store, distro)

	file := filepath.Join(distro, "v1.2.yaml")
	original := read(t, file)
	setEdit := func(edit string) { write(t, file, strings.Replace(original, "one: {", "one: {edits: ["+edit+"], ", 1)) }
	setEdit("{file: one/main.go, old: ' v1.0.0 ', new: ' v1.0.0 edited '}")
	built, digest := build(t, store, distro)
	if !slices.Equal(built, []string{"one"}) {
		t.Errorf("after an edit of one, %q were built", built)
	}
	if _, elsewhere := build(t, t.TempDir(), distro); elsewhere != digest {
		t.Errorf("built in another store, the bundle is %s; want %s", elsewhere, digest)
	}

	for edit, want := range map[string]string{
		"{file: one/main.go, old: v1.0.0, new: v9.9.9}": "v9.9.9", // proves that the edited source is compiled
		"{file: one/main.go, old: absent, new: other}":  `does not contain "absent"`,
		"{file: ../go.mod, old: module, new: other}":    "escapes",
	} {
		setEdit(edit)
		_, err := Build(t.Context(), testStore(t), Options{Distro: distro, Platform: platform()})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the edit %s, Build() = %v; want an error with %q", edit, err, want)
		}
	}
}
