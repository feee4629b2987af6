package limited

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadFile(t *testing.T) {
	dir := t.TempDir()
	sparse := func(name string, size Size) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, int64(size))); err != nil {
			t.Fatal(err)
		}
		return path
	}
	if content, err := ReadFile(sparse("full", KiB), KiB); err != nil || len(content) != 1024 {
		t.Errorf("a file at the limit gave %d bytes and %v", len(content), err)
	}

	for _, path := range []string{sparse("over", KiB+1), sparse("huge", 64*GiB), "/dev/zero"} {
		content, err := ReadFile(path, KiB)
		if want := "read " + path + ": larger than the limit of 1 KiB"; content != nil || err == nil ||
			err.Error() != want || !errors.Is(err, TooLargeError{KiB}) {
			t.Errorf("got %d bytes and %v, want %s", len(content), err, want)
		}
	}

	if _, err := ReadFile(filepath.Join(dir, "absent"), KiB); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file gave %v", err)
	}
}

func TestReadAllStopsAtTheLimit(t *testing.T) {
	r := strings.NewReader("0123456789")
	if _, err := ReadAll(r, 3); err != (TooLargeError{3}) || r.Len() != 6 {
		t.Errorf("got %v, with %d bytes left unread", err, r.Len())
	}
}

func TestSizeString(t *testing.T) {
	for size, want := range map[Size]string{0: "0 bytes", 1025: "1025 bytes", 1536 * KiB: "1536 KiB",
		16 * MiB: "16 MiB", GiB: "1 GiB"} {
		if got := size.String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
