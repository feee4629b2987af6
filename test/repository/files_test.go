// Package repository tests the rules that hold for the whole repository, such as import layers and line lengths.
package repository

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// root is the top of the repository. All other paths in this package are relative to it.
const root = "../.."

// output runs a command at the top of the repository and returns its standard output.
func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = root, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return string(out)
}

// trackedFiles returns the files in Git's index that match the pathspecs. It fails if there are implausibly few, so
// that a wrong pathspec cannot disable a test.
func trackedFiles(t *testing.T, pathspecs ...string) []string {
	t.Helper()
	files := strings.Fields(output(t, "git", append([]string{"ls-files"}, pathspecs...)...))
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
