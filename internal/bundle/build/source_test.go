package build

import (
	"archive/zip"
	"bytes"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

var update = flag.Bool("update", false, "regenerate distro.zip")

// contents returns the content of every file below dir, by path.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, path))
		all[path] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestArchive(t *testing.T) {
	const distro = "../../../distro"
	if *update {
		var b bytes.Buffer
		w := zip.NewWriter(&b)
		if err := w.AddFS(os.DirFS(distro)); err != nil {
			t.Fatal(err)
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile("distro.zip", b.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
		archive = b.Bytes()
	}

	dir, release, err := source("")
	if err != nil {
		t.Fatal(err)
	}
	is := contents(t, dir)
	want := contents(t, distro)
	for path, content := range want {
		if is[path] != content {
			t.Errorf("%s is out of date in distro.zip; regenerate it with go test -update", path)
		}
		delete(is, path)
	}

	for path := range is {
		t.Errorf("%s is in distro.zip but not in distro/", path)
	}

	release()
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("%s was not removed: %v", dir, err)
	}
	if releases, err := Releases(""); err != nil || len(releases) < 2 {
		t.Errorf("the embedded distro declares %d releases, %v", len(releases), err)
	}
}
