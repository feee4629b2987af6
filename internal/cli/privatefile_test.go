package cli

import (
	"path/filepath"
	"testing"
)

func TestWritePrivateNamesTheUsersFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "nodir", "x.html")
	want := "create " + path + ": no such file or directory"
	if err := writePrivate(path, nil); err == nil || err.Error() != want {
		t.Errorf("writePrivate() = %v; want %s", err, want)
	}
}
