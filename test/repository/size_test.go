package repository

import (
	"os"
	"path/filepath"
	"testing"
)

// maxInternalEntries keeps the top of internal/ readable as a map of the design.
const maxInternalEntries = 14

func TestInternalHasFewEntries(t *testing.T) {
	entries, err := os.ReadDir(filepath.Join(root, "internal"))
	if err != nil {
		t.Fatal(err)
	}
	if len(entries) > maxInternalEntries {
		t.Errorf("internal/ has %d entries, and the limit is %d: move the new package into an existing folder",
			len(entries), maxInternalEntries)
	}
}
