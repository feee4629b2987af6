package repository

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// crossComponent lists the packages that decide for the whole cluster, and may therefore import components.
var crossComponent = []string{"component/all", "component/keyring", "component/assess", "component/upgrade"}

// folderOrder maps a folder, without "internal/", to its row in the map of CONTRIBUTING.md.
type folderOrder map[string]int

func readFolderOrder(t *testing.T) folderOrder {
	t.Helper()
	_, table, _ := strings.Cut(string(readFile(t, "CONTRIBUTING.md")), "| Folder |")
	table, _, _ = strings.Cut(table, "\n\n")
	order := folderOrder{}
	name := regexp.MustCompile("`(?:internal/)?([^`]+)`")
	for row, line := range strings.Split(table, "\n") {
		cell, _, _ := strings.Cut(line, " | ")
		for _, match := range name.FindAllStringSubmatch(cell, -1) {
			order[match[1]] = row
		}
	}
	return order
}

func folderOf(dir string) string {
	folder, _, _ := strings.Cut(strings.TrimPrefix(dir, "internal/"), "/")
	return folder
}

func holdsTestHelpers(dir string) bool { return strings.HasSuffix(dir, "test") }

// within reports whether dir is one of the given directories of internal/, or below one.
func within(dir string, parents ...string) bool {
	return slices.ContainsFunc(parents, func(p string) bool { return strings.HasPrefix(dir+"/", "internal/"+p+"/") })
}

// violation returns the rule that an import breaks, or "".
func (o folderOrder) violation(file sourceFile, imported string) string {
	from := folderOf(file.dir)
	to := folderOf(imported)
	inTest := file.isTest || holdsTestHelpers(file.dir) || from == "test"
	switch {
	case holdsTestHelpers(imported) && !inTest:
		return "that package is only for tests; move the code to another package"
	case inTest && from == "host" && to == "engine":
		return "" // the tests call the agent as the workstation does
	case from != to && o[from] >= o[to]:
		return fmt.Sprintf("%s is not below %s in the map of CONTRIBUTING.md; move the code to a lower folder", to, from)
	case from == "component" && to == from && !within(file.dir, crossComponent...) &&
		!within(imported, "component/shared") && !strings.HasPrefix(file.dir+"/", imported+"/"):
		return "components do not import each other; move the code to component/shared"
	}
	return ""
}

func TestImportsPointDown(t *testing.T) {
	order := readFolderOrder(t)
	files := sourceFiles(t)
	if !slices.ContainsFunc(files, func(f sourceFile) bool { return len(f.imports) >= 3 }) {
		t.Fatalf("found almost no imports; is the module still called %s?", path.Clean(module))
	}

	var messages []string
	for _, file := range files {
		for _, imported := range file.imports {
			if rule := order.violation(file, imported); rule != "" {
				messages = append(messages, fmt.Sprintf("%s imports %s: %s", file.dir, imported, rule))
			}
		}
	}

	slices.Sort(messages)
	for _, message := range slices.Compact(messages) {
		t.Error(message)
	}
}

func TestMapListsExactlyTheFoldersWithCode(t *testing.T) {
	order := readFolderOrder(t)
	hasCode := map[string]bool{}
	for _, file := range sourceFiles(t) {
		hasCode[folderOf(file.dir)] = true
	}

	for folder := range hasCode {
		if _, listed := order[folder]; !listed {
			t.Errorf("add %s to the map of CONTRIBUTING.md, above the folders that it imports", folder)
		}
	}

	for folder := range order {
		if !hasCode[folder] {
			t.Errorf("%s has no Go code: remove it from the map of CONTRIBUTING.md", folder)
		}
	}
}

func TestForbiddenImportsAreReported(t *testing.T) {
	order := readFolderOrder(t)
	const upward, sibling, testOnly = "is not below", "each other", "only for tests"
	for _, c := range []struct {
		from, to string
		isTest   bool
		want     string
	}{
		{"cli", "machines", false, ""},
		{"machines", "cli", false, upward},
		{"machines", "cli", true, upward},
		{"machines", "machines/inside", false, ""},
		{"engine", "component", false, upward},
		{"host/server", "engine/plan", false, upward},
		{"machines", "api", false, upward}, // same row
		{"host/server", "engine/agent", true, ""},
		{"cli", "unlisted", false, upward},
		{"component/etcd", "component", false, ""},
		{"component/etcd", "component/etcd", true, ""},
		{"component/etcd", "component/shared/keyuse", false, ""},
		{"component/all", "component/etcd", false, ""},
		{"component/etcd", "component/kubelet", false, sibling},
		{"component/etcd", "component/kubelet", true, sibling},
		{"component/etcd", "component/upgrade", false, sibling},
		{"component/shared/keyuse", "component/etcd", false, sibling},
		{"component/addon/dns", "component/addon/traefik", false, sibling},
		{"cli", "engine/plan/plantest", false, testOnly},
		{"cli", "engine/plan/plantest", true, ""},
		{"machines", "engine/plan/plantest", true, upward},
		{"engine/plan/plantest", "component", false, upward},
	} {
		got := order.violation(sourceFile{dir: "internal/" + c.from, isTest: c.isTest}, "internal/"+c.to)
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s imports %s (in a test: %t): got %q, want %q", c.from, c.to, c.isTest, got, c.want)
		}
	}
}
