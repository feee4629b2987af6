package build

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func realDistributions(t *testing.T) (list []*Distribution) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(realDistro, "debian-*.yaml"))
	for _, file := range files {
		if name := strings.TrimSuffix(filepath.Base(file), ".yaml"); !strings.HasSuffix(name, ".dependencies") {
			d, err := readDistribution(realDistro, name)
			if err != nil {
				t.Fatal(err)
			}
			list = append(list, d)
		}
	}

	if len(list) == 0 {
		t.Fatal("no distributions found")
	}
	return list
}

// TestRealDebian checks the content of the lists.
func TestEveryLayerHasADependencyList(t *testing.T) {
	for _, d := range realDistributions(t) {
		var lists dependencyLists
		if err := readYAML(d.dependenciesFile(), &lists); err != nil {
			t.Fatal(err)
		}

		for _, layer := range d.layerNames() {
			if _, listed := lists[layer]; listed != (len(d.recipe(layer).Packages) > 0) {
				t.Errorf("%s does not match the recipe of %s", d.dependenciesFile(), layer)
			}
			delete(lists, layer)
		}

		if len(lists) > 0 {
			t.Errorf("%s has lists for unknown layers: %v", d.dependenciesFile(), lists)
		}
	}
}

func TestDependenciesOfOneArchitecture(t *testing.T) {
	got := dependencyLists{"l": {"a", "b:arm64", "c:amd64"}}.of("l", "arm64")
	if !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("dependencies of a, b:arm64 and c:amd64 on arm64 = %q; want a and b", got)
	}
}

func TestAptIsNotUsedOnOtherDistributions(t *testing.T) {
	for _, osRelease := range []string{"", "ID=ubuntu\nID_LIKE=debian\nVERSION_CODENAME=noble\n", `ID="rhel"`} {
		dir := t.TempDir()
		a, err := openApt(t.Context(), toolchain{}, dir, osRelease, "bookworm")
		if files, _ := os.ReadDir(dir); a != nil || err != nil || len(files) > 0 {
			t.Errorf("openApt(%q) = %v, %v, and wrote %v; want nil, nil and no files", osRelease, a, err, files)
		}
	}
}

// apt may have sources and still fail later, for example if none of the sources is Debian's.
func TestAptFailureNamesTheAlternative(t *testing.T) {
	a := apt{dir: t.TempDir()}
	if err := os.WriteFile(a.config(), []byte(`Dir "`+a.dir+`/";`), 0o600); err != nil { // no sources
		t.Fatal(err)
	}
	_, err := a.fetchWithoutDependencies(t.Context(), []string{"haproxy"})
	if err == nil || !strings.Contains(err.Error(), "--mirror debian=URL") {
		t.Errorf("fetchWithoutDependencies() without sources = %v; want an error that suggests --mirror debian=URL",
			err)
	}
}

func TestWholeLayerNeedsItsLibraries(t *testing.T) {
	files := []string{"/usr/bin/cat", "/usr/lib/*/ld-linux*"}
	if err := checkLibraries(localFiles(t, files...)); err == nil || !strings.Contains(err.Error(), "libc.so.6") {
		t.Errorf("without the C library: %v", err)
	}
	if err := checkLibraries(localFiles(t, append(files, "/usr/lib/*/libc.so.6")...)); err != nil {
		t.Error(err)
	}
}

func TestLinkCommands(t *testing.T) {
	entries := map[string]entry{"usr/bin/box": {mode: 0o755}}
	err := linkCommands(entries, map[string][]string{"usr/bin/box": {"sh", "["}})
	if err != nil || len(entries) != 3 || entries["usr/bin/sh"].link != "box" || entries["usr/bin/["].link != "box" {
		t.Errorf("linkCommands() = %v, with entries %+v; want sh and [ as links to box", err, entries)
	}
	if err := linkCommands(entries, map[string][]string{"usr/sbin/box": {"sh"}}); err == nil {
		t.Error("links to a missing binary were accepted")
	}
}

func TestSysrootLinksStayInside(t *testing.T) {
	dir := t.TempDir()
	entries := map[string]entry{
		"usr/lib/arch/libc.so":   {link: "/lib/arch/libc.so.6"},
		"usr/lib/arch/libc.so.6": {mode: 0o644, content: []byte("target")},
	}
	addGeneratedFiles(entries, nil)
	if err := writeTree(dir, entries); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "lib/arch/libc.so")); string(got) != "target" {
		t.Errorf("reading lib/arch/libc.so = %.20q, %v; want %q", got, err, "target")
	}
}
