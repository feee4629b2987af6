package repository

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
)

const layersFile = "test/repository/layers_test.go"

// layering is a table in the format of layers.
type layering []string

// line returns the index of the first layer that contains an entry, or -1.
func (l layering) line(entry string) int {
	return slices.IndexFunc(l, func(layer string) bool { return slices.Contains(strings.Fields(layer), entry) })
}

// position is the place of a package in a layering.
type position struct {
	// name is the package without "internal/". For an unlisted package of test helpers, it is the parent's name.
	name string
	// entry is the word in the table that matches name, and layer is the index of its line, or -1.
	entry string
	layer int
}

func holdsTestHelpers(dir string) bool { return strings.HasSuffix(dir, "test") }

func (l layering) locate(dir string) position {
	name := strings.TrimPrefix(dir, "internal/")
	if layer := l.line(name); layer >= 0 {
		return position{name, name, layer}
	}
	if holdsTestHelpers(name) {
		return l.locate(path.Dir(name))
	}
	entry := path.Dir(name) + "/*"
	return position{name, entry, l.line(entry)}
}

// violations returns a sorted message for each unlisted package and each forbidden import.
func (l layering) violations(files []sourceFile) []string {
	var messages []string
	for _, file := range files {
		for _, dir := range append([]string{file.dir}, file.imports...) {
			if p := l.locate(dir); p.layer < 0 {
				messages = append(messages, fmt.Sprintf("%q is in no layer: add it to %s, below the packages that "+
					"import it and above those that it imports", p.name, layersFile))
			}
		}
		for _, imported := range file.imports {
			if err := l.checkImport(file, imported); err != nil {
				messages = append(messages, err.Error())
			}
		}
	}
	slices.Sort(messages)
	return slices.Compact(messages)
}

func (l layering) checkImport(file sourceFile, imported string) error {
	from, to := l.locate(file.dir), l.locate(imported)
	inTest := file.isTest || holdsTestHelpers(file.dir) || strings.HasPrefix(file.dir, "test/")
	switch {
	case holdsTestHelpers(imported) && !inTest:
		return fmt.Errorf("%s imports %s, which is only for tests: move the code that it needs to another package",
			file.dir, imported)
	case from.layer < 0 || to.layer < 0 || from.name == to.name || from.layer < to.layer:
		return nil
	case inTest && testsMayImport(from.name, to.name):
		return nil
	case inTest:
		return fmt.Errorf("the tests of %s import %s, which is not in a lower layer: move those tests to a higher "+
			"package, or add the pair to upwardTestImports in %s", file.dir, imported, layersFile)
	}
	return fmt.Errorf("%s imports %s, which is not in a lower layer: move the shared code to a lower package, or "+
		"put %q on a line above %q in %s", file.dir, imported, from.name, to.name, layersFile)
}

func testsMayImport(from, to string) bool {
	return slices.ContainsFunc(upwardTestImports, func(pair [2]string) bool {
		return strings.HasPrefix(from+"/", pair[0]+"/") && strings.HasPrefix(to+"/", pair[1]+"/")
	})
}

func TestImportsPointDown(t *testing.T) {
	files := sourceFiles(t)
	if !slices.ContainsFunc(files, func(f sourceFile) bool { return len(f.imports) >= 3 }) {
		t.Fatalf("found almost no imports; is the module still called %s?", path.Clean(module))
	}
	for _, message := range layering(layers).violations(files) {
		t.Error(message)
	}
}

func TestLayersHaveNoUnusedEntries(t *testing.T) {
	used := map[string]bool{}
	for _, file := range sourceFiles(t) {
		used[layering(layers).locate(file.dir).entry] = true
	}
	for _, entry := range strings.Fields(strings.Join(layers, " ")) {
		if !used[entry] {
			t.Errorf("%q matches no package, or is listed twice: remove it from %s", entry, layersFile)
		}
		delete(used, entry)
	}
}

func TestViolations(t *testing.T) {
	table := layering{
		"cli",
		"component/* component/addon/*",
		"engine/run",
		"client/agent",
		"engine/plan component/shared",
		"resource/kinds",
		"resource/*",
		"client/ssh machines",
		"machines/inside api/v1alpha1",
	}
	const upward, unlisted, testOnly = "not in a lower layer", "in no layer", "only for tests"
	for _, c := range []struct {
		from, to string
		isTest   bool
		want     string
	}{
		{"cli", "machines", false, ""},
		{"machines", "cli", false, upward},
		{"machines", "cli", true, upward},
		{"machines", "machines/inside", false, ""},
		{"machines/inside", "machines", false, upward},
		{"machines", "client/ssh", false, upward}, // same layer
		{"component/etcd", "engine/plan", false, ""},
		{"component/etcd", "component/shared", false, ""}, // a name wins over a pattern
		{"component/etcd", "component/kubelet", false, upward},
		{"component/etcd", "component/kubelet", true, upward},
		{"component/etcd", "component/addon/metrics", false, upward},
		{"component/addon/metrics", "component/addon/dashboard", false, upward},
		{"client/agent", "engine/run", false, upward},
		{"helpers", "api/v1alpha1", false, unlisted},
		{"cli", "util", false, unlisted},
		{"cli", "machines/other", false, unlisted}, // an entry does not cover subpackages
		{"cli", "engine/plan/plantest", false, testOnly},
		{"cli", "engine/plan/plantest", true, ""},
		{"engine/plan", "engine/plan/plantest", true, ""},
		{"machines", "engine/plan/plantest", true, upward},
		{"engine/plan/plantest", "engine/plan", false, ""},
		{"engine/plan/plantest", "engine/run", false, upward},
		{"resource/files", "resource/kinds", false, upward},
		{"resource/files", "resource/kinds", true, ""},
	} {
		file := sourceFile{dir: "internal/" + c.from, imports: []string{"internal/" + c.to}, isTest: c.isTest}
		got := strings.Join(table.violations([]sourceFile{file}), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s imports %s (in a test: %t): got %q, want %q", c.from, c.to, c.isTest, got, c.want)
		}
	}
}
