// Package repository tests the rules that hold for the whole repository, such as import layers and line lengths.
package repository

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// root is the top of the repository. All other paths in this package are relative to it.
const root = "../.."

// trackedFiles returns the files in Git's index that match the pathspecs. It fails if there are implausibly few, so
// that a wrong pathspec cannot disable a test.
func trackedFiles(t *testing.T, pathspecs ...string) []string {
	t.Helper()
	out, err := exec.Command("git", append([]string{"-C", root, "ls-files"}, pathspecs...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	files := strings.Fields(string(out))
	if len(files) < 100 {
		t.Fatalf("only %d files match %q", len(files), pathspecs)
	}
	return files
}

func readFile(t *testing.T, file string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		t.Fatal(err)
	}
	return content
}
