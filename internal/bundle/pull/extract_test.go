package pull

import (
	"archive/tar"
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// Regardless of the archive's content, extract writes only the wanted file, as a regular file.
func FuzzExtract(f *testing.F) {
	for _, headers := range [][]tar.Header{
		{{Name: "./bin/a", Mode: 0o4777}, {Name: "bin/a"}},
		{{Name: "../a"}, {Name: "bin/../../bin/a"}, {Name: "b"}},
		{{Name: "bin/a", Typeflag: tar.TypeSymlink, Linkname: "../b"}, {Name: "bin/a"}},
		{{Name: "bin", Typeflag: tar.TypeSymlink, Linkname: ".."}, {Name: "bin/a"}},
		{{Name: "bin/a", Typeflag: tar.TypeFifo}},
		{{Name: "bin/a", Size: maxFile + 1}},
	} {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		for _, h := range headers {
			checkError(f, w.WriteHeader(&h), "")
		}
		f.Add(b.Bytes())
	}

	f.Fuzz(func(t *testing.T, archive []byte) {
		outer := t.TempDir()
		dir := filepath.Join(outer, "in")
		checkError(t, os.Mkdir(dir, 0o700), "")
		lacks, failed := extract(bytes.NewReader(archive), []string{"bin/a"}, dir)
		info, err := os.Lstat(filepath.Join(dir, "a"))
		if (err == nil && info.Mode() != 0o700) || (failed == nil && (err == nil) != (len(lacks) == 0)) {
			t.Errorf("extracted file: %v, %v; reported as missing: %q", info, err, lacks)
		}

		checkError(t, fs.WalkDir(os.DirFS(outer), ".", func(name string, _ fs.DirEntry, err error) error {
			if name != "." && name != "in" && name != "in/a" {
				t.Errorf("unexpected file %s was written", name)
			}
			return err
		}), "")
	})
}
