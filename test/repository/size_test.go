package repository

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// These limits keep the top of internal/ readable as a map of the design, and each package about one subject.
const (
	maxInternalEntries = 14
	maxPackageLines    = 4500
)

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

// TestPackageSizes counts lines without tests. internal/cli is exempt, because it has a file for every command.
func TestPackageSizes(t *testing.T) {
	lines := map[string]int{}
	for _, file := range sourceFiles(t) {
		if !file.isTest && strings.HasPrefix(file.dir, "internal/") && file.dir != "internal/cli" {
			lines[file.dir] += file.lines
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(lines)) {
		if lines[dir] > maxPackageLines {
			t.Errorf("%s has %d lines without tests, and the limit is %d: split it by subject",
				dir, lines[dir], maxPackageLines)
		}
	}
}
