package containerd

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/containerd/containerd/v2/core/mount"
)

func TestSampleDetectsDamage(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, "snapshots/7/fs")
	program := filepath.Join(dir, "bin/program")
	if err := errors.Join(os.MkdirAll(filepath.Dir(program), 0o755), os.WriteFile(program, []byte("large"), 0o644),
		os.WriteFile(filepath.Join(dir, "small"), []byte("s"), 0o644)); err != nil {
		t.Fatal(err)
	}

	labels := sampleLabels(root, []mount.Mount{{Type: "overlay", Options: []string{"upperdir=" + dir}}})
	if got := damagedDir(root, labels); got != "" {
		t.Errorf("intact layer: got %q", got)
	}
	if err := os.Truncate(program, 1); err != nil || damagedDir(root, labels) != dir {
		t.Errorf("a truncated program is not detected: %v", err)
	}
	if err := os.RemoveAll(dir); err != nil || damagedDir(root, labels) != dir || damagedDir(root, nil) != "" {
		t.Errorf("a missing directory must count only for a layer with a sample: %v", err)
	}
}
