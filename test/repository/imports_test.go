package repository

import (
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/kubewright/kubewright/"

// layers lists the package layers from top to bottom, as the architecture page does. A package may import only from
// layers below its own. An entry covers a package and its subpackages, which may import each other. With the suffix /*,
// each subpackage is a separate entry.
var layers = [][]string{
	{"test/e2e", "test/long", "test/testserver"},
	{"cmd/kubewright"},
	{"internal/cli"},
	{"internal/ui"},
	{"internal/converge"},
	{"internal/component/*", "internal/component/addon/*"},
	{"internal/component"},
	{"internal/engine/run", "internal/host/renewal"},
	{"internal/client/agent"},
	{"internal/engine/plan", "internal/resource/staticpod"},
	{"internal/resource"},
	{"internal/host/backup", "internal/host/registry"},
	{"internal/client/kube", "internal/client/etcd"},
	{"internal/client/ssh", "internal/bundle", "internal/machines"},
	{"internal/cluster", "internal/config/clusterfile", "internal/config/draft", "internal/config/importer", "internal/config/sizing"},
	{"internal/cluster/facts", "internal/engine/event", "internal/host/measure"},
	{"internal/cluster/rotation"},
	{"internal/cluster/pki"},
	{"api/v1alpha1"},
	{"internal/cluster/timing"},
}

// layerOf returns the entry that covers a package, given by its path in the module, and the index of its layer, or -1.
func layerOf(pkg string) (string, int) {
	for row, entries := range layers {
		for _, entry := range entries {
			if within, ok := strings.CutSuffix(entry, "/*"); ok {
				// internal/component/addon only groups packages, and is not an entry itself.
				if rest, ok := strings.CutPrefix(pkg, within+"/"); ok && rest != "addon" &&
					!strings.HasPrefix(rest, "addon/") {
					return within + "/" + strings.Split(rest, "/")[0], row
				}
				continue
			}
			if pkg == entry || strings.HasPrefix(pkg, entry+"/") {
				return entry, row
			}
		}
	}
	return "", -1
}

// upward returns the layering violations among imports. Each import is a pair of package paths in the module: the
// importer and the imported.
func upward(imports [][2]string) []string {
	var wrong []string
	for _, i := range imports {
		from, fromRow := layerOf(i[0])
		to, toRow := layerOf(i[1])
		switch {
		case fromRow < 0:
			wrong = append(wrong, fmt.Sprintf("package %s is not in any layer: add it to the table in imports_test.go", i[0]))
		case toRow < 0:
			wrong = append(wrong, fmt.Sprintf("package %s is not in any layer: add it to the table in imports_test.go", i[1]))
		case from != to && toRow <= fromRow:
			wrong = append(wrong, fmt.Sprintf("%s imports %s, which is not in a lower layer", i[0], i[1]))
		}
	}
	return slices.Compact(wrong)
}

func TestImportsPointDown(t *testing.T) {
	out, err := exec.Command("go", "list", "-f",
		`{{$p := .ImportPath}}{{range .Imports}}{{$p}} {{.}}{{"\n"}}{{end}}{{range .TestImports}}{{$p}} {{.}}{{"\n"}}{{end}}{{range .XTestImports}}{{$p}} {{.}}{{"\n"}}{{end}}`, module+"...").Output()
	if err != nil {
		t.Fatal(err)
	}
	var imports [][2]string
	for line := range strings.Lines(string(out)) {
		from, to, _ := strings.Cut(strings.TrimSpace(line), " ")
		f, own := strings.CutPrefix(from, module)
		if i, ok := strings.CutPrefix(to, module); ok && own {
			imports = append(imports, [2]string{f, i})
		}
	}
	if len(imports) < 3 {
		t.Fatalf("only %d imports found; is the module still called %s?", len(imports), path.Clean(module))
	}
	for _, w := range upward(imports) {
		t.Error(w)
	}
}

func TestUpwardSeesEveryWrongArrow(t *testing.T) {
	for _, c := range []struct {
		from, to string
		wrong    bool
	}{
		{"internal/cli", "internal/machines", false},
		{"internal/machines", "internal/cli", true},
		{"internal/machines", "internal/machines/inside", false},
		{"internal/machines", "internal/client/ssh", true}, // same layer
		{"internal/component/etcd", "internal/engine/plan", false},
		{"internal/component/etcd", "internal/component/kubelet", true},
		{"internal/component/etcd", "internal/component/addon/metrics", true},
		{"internal/component/addon/metrics", "internal/component/addon/dashboard", true},
		{"internal/client/agent", "internal/engine/run", true},
		{"internal/helpers", "api/v1alpha1", true}, // not in the table
		{"internal/cli", "internal/util", true},
	} {
		if got := upward([][2]string{{c.from, c.to}}); (len(got) > 0) != c.wrong {
			t.Errorf("%s imports %s: %q", c.from, c.to, got)
		}
	}
}
