package own

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"testing"
)

// Another byte, even in a comment, is another build key: the bundles of running clusters would be compiled again.
func TestSourceIsAsReleased(t *testing.T) {
	for component, want := range map[string]string{"approver": "ca656a20b78c1ba6", "cni": "acadc4d0d63ea9ca"} {
		files, err := Source(component)
		if err != nil {
			t.Fatal(err)
		}
		sum := sha256.New()
		for _, name := range slices.Sorted(maps.Keys(files)) {
			sum.Write(files[name])
		}
		if got := fmt.Sprintf("%.8x", sum.Sum(nil)); got != want {
			t.Errorf("the source of %s has the digest %s, not %s; see docs/development/bundle-sources.md", component, got, want)
		}
	}
}
