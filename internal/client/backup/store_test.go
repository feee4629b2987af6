package backup

import (
	"io"
	"os"
	"path/filepath"
	"testing"
)

// TestDirectory stores a backup in a directory that also contains unrelated files.
func TestDirectory(t *testing.T) {
	d := Directory(filepath.Join(t.TempDir(), "backups"))
	if all, err := d.List(t.Context()); err != nil || len(all) != 0 {
		t.Fatalf("List on a nonexistent directory returned %v, %v", all, err)
	}

	from := filepath.Join(t.TempDir(), "one")
	if err := os.WriteFile(from, []byte("content"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(from)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()

	i := Info{Format: Format, Name: testName}
	if err := d.Put(t.Context(), i, f); err != nil {
		t.Fatal(err)
	}

	for name, content := range map[string]string{"notes.json": `{"mine": true}`, "prod-2.json": "cut o",
		"prod-3.backup": "never finished", ".new-1": "left"} {
		if err := os.WriteFile(filepath.Join(string(d), name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	i.Test = &Test{Host: "m1"}
	if err := d.Note(t.Context(), i); err != nil {
		t.Fatal(err)
	}
	all, err := d.List(t.Context())
	if err != nil || len(all) != 1 || all[0].Name != i.Name || all[0].Test == nil {
		t.Fatalf("List returned %+v, %v", all, err)
	}

	r, err := d.Open(t.Context(), i.Name)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || string(got) != "content" || r.Close() != nil {
		t.Errorf("read back %q, %v", got, err)
	}

	fresh, err := d.create()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = fresh.Close() }()

	if _, err := os.Stat(filepath.Join(string(d), ".new-1")); !os.IsNotExist(err) {
		t.Errorf("the leftover temporary file was not removed: %v", err)
	}
	if err := d.Delete(t.Context(), i.Name); err != nil {
		t.Error(err)
	}
	if all, err := d.List(t.Context()); err != nil || len(all) != 0 {
		t.Errorf("after Delete, List returned %v, %v", all, err)
	}
}
