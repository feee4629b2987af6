package own

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A file that is missing in the list of embedded files would only fail when a bundle is built.
func TestPolicySourceIsComplete(t *testing.T) {
	files, err := Source("policy")
	if err != nil {
		t.Fatal(err)
	}

	var want []string
	all, _ := filepath.Glob("policy/*.go") // the pattern is valid
	for _, file := range all {
		if name := filepath.Base(file); name != "export.go" && !strings.HasSuffix(name, "_test.go") {
			want = append(want, name)
		}
	}
	if got := slices.Sorted(maps.Keys(files)); !slices.Equal(got, want) {
		t.Errorf(`Source("policy") has the files %q; want %q`, got, want)
	}
}
