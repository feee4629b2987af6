package condition

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the list in the manual")

func TestPageListsAllReasons(t *testing.T) {
	const page, header = "../../../docs/reference/reasons.md", "## All reasons\n\n"
	read := func(name string) string {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}

	sources, _ := filepath.Glob("*.go") // the pattern is valid
	declaration := regexp.MustCompile(`(\w+) +Reason += "(\w+)"(?: +// (.+))?`)
	var rows []string
	for _, source := range sources {
		for _, m := range declaration.FindAllStringSubmatch(read(source), -1) {
			if m[1] != m[2] || m[3] == "" {
				t.Errorf("%s: %s needs its name as its value, and a comment on the same line", source, m[1])
			}
			rows = append(rows, "- `"+m[2]+"`: "+m[3]+"\n")
		}
	}

	slices.Sort(rows)
	introduction, _, _ := strings.Cut(read(page), header)
	want := introduction + header + strings.Join(rows, "")
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if read(page) != want {
		t.Error("reasons.md is outdated; run: go test ./internal/cluster/condition -update")
	}
}
