package cli

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

// TestExportIsWrittenBeside checks that an unfinished export is written next to its target. In the system's temporary
// directory, the leftover of a killed export would be hard to find.
func TestExportIsWrittenBeside(t *testing.T) {
	dir := t.TempDir()
	elsewhere := t.TempDir()
	t.Setenv("TMPDIR", elsewhere)
	file := filepath.Join(dir, "bundle")
	size, err := exportTo(file, io.Discard, func(w io.Writer) error {
		for path, want := range map[string]int{dir: 1, elsewhere: 0} {
			if found, err := os.ReadDir(path); err != nil || len(found) != want {
				t.Errorf("%s: %v, %v; want %d files", path, found, err, want)
			}
		}
		_, err := io.WriteString(w, "content")
		return err
	})
	if err != nil || size != 7 {
		t.Fatal(size, err)
	}

	if got, err := os.ReadFile(file); err != nil || string(got) != "content" {
		t.Errorf("the exported file has %q, %v; want %q", got, err, "content")
	}
}
