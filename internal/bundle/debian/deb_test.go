package debian

import (
	"archive/tar"
	"bytes"
	"io"
	"io/fs"
	"maps"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle/debian/debiantest"
)

// readFiles returns the content of a package's files, up to limit bytes in total.
func readFiles(content []byte, limit int64) (map[string]string, error) {
	d, err := ReadDeb(bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	return files, eachFile(d.data, limit, func(h *tar.Header, r io.Reader) error {
		b, err := io.ReadAll(r)
		files[h.Name] = string(b)
		return err
	})
}

func TestSourcePackage(t *testing.T) {
	for field, want := range map[string]string{"": "a 1:2+b1", "b": "b 1:2+b1", "b (1:2)": "b 1:2"} {
		d, err := ReadDeb(bytes.NewReader(debiantest.Package{Name: "a", Version: "1:2+b1", Source: field}.Deb("all")))
		if err != nil || d.Source != want {
			t.Errorf("Source: %s gives %+v, %v; want %s", field, d, err, want)
		}
	}
}

func TestFiles(t *testing.T) {
	want := map[string]string{"lib/libxt_MARK.so": "target", "lib/libxt_mark.so": "match"}
	p := debiantest.Package{Name: "a", Version: "1", Files: want}
	content := p.Deb("amd64")
	if got, err := readFiles(content, maxData); err != nil || !maps.Equal(got, want) {
		t.Errorf("readFiles() = %v, %v; want %v", got, err, want)
	}
	_, err := readFiles(content, 1024) // exactly the first file with its header
	checkError(t, err, "larger than 1024 bytes")
	_, err = readFiles(content[:len(content)-60], maxData)
	checkError(t, err, "unexpected EOF")
	_, err = readFiles(bytes.Replace(content, []byte("data.tar.gz"), []byte("data.tar.lz"), 1), maxData)
	checkError(t, err, "unsupported compression")
	_, err = readFiles([]byte("<html>not found</html>"), maxData)
	checkError(t, err, "not a Debian package")

	p.Files = map[string]string{"../outside": ""}
	_, err = readFiles(p.Deb("amd64"), maxData)
	checkError(t, err, "invalid file name")
	p.Files = map[string]string{"large": strings.Repeat("0", 4096)}
	_, err = readFiles(p.Deb("amd64"), 2048)
	checkError(t, err, "its files are larger than 2048 bytes")
}

func FuzzDeb(f *testing.F) {
	f.Add(debiantest.Package{Name: "a", Version: "1", Files: map[string]string{"bin/a": "a"}}.Deb("amd64"))
	f.Fuzz(func(t *testing.T, content []byte) {
		files, _ := readFiles(content, 1<<20)
		for name := range files {
			if !fs.ValidPath(name) {
				t.Errorf("accepted the name %q", name)
			}
		}
	})
}
