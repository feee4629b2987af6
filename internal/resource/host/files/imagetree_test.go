package files

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"maps"
	"path"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// parseEntry parses "DIR/", "FILE", "FILE=CONTENT", "SYMLINK>TARGET" or "HARDLINK&TARGET".
func parseEntry(text string) (*tar.Header, string) {
	if name, target, is := strings.Cut(text, ">"); is {
		return &tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: target}, ""
	}
	if name, target, is := strings.Cut(text, "&"); is {
		return &tar.Header{Typeflag: tar.TypeLink, Name: name, Linkname: target}, ""
	}
	if strings.HasSuffix(text, "/") {
		return &tar.Header{Typeflag: tar.TypeDir, Name: text, Mode: 0o755}, ""
	}
	name, content, _ := strings.Cut(text, "=")
	return &tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o755, Size: int64(len(content))}, content
}

// gzipLayer returns a layer with the entries, which are separated by spaces.
func gzipLayer(t *testing.T, entries string) []byte {
	t.Helper()
	var layer bytes.Buffer
	z := gzip.NewWriter(&layer)
	w := tar.NewWriter(z)
	for text := range strings.FieldsSeq(entries) {
		e, content := parseEntry(text)
		if err := w.WriteHeader(e); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, content); err != nil {
			t.Fatal(err)
		}
	}

	if err := errors.Join(w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	return layer.Bytes()
}

// Layers are separated by "|".
func TestHostImageWithUpstreamLayers(t *testing.T) {
	for name, c := range map[string]struct{ layers, want string }{
		"gzip":                   {"./ ./etc/ ./etc/passwd=a | coredns=b", "etc/passwd=a coredns=b"},
		"absolute names":         {"/ /usr/ /usr/a=1 ./b&/usr/a", "usr/a=1 b=1"},
		"no parent directories":  {"usr/share/doc/x=a", "usr/share/doc/x=a"},
		"hard links":             {"a=1 b&a | d/c&./a a=2", "a=2 b=1 d/c=1"},
		"link to a deleted file": {"a=1 b&a | .wh.a", "b=1"},
		"whiteouts":              {"a=1 d/b=2 c=3 | .wh.a .wh.d .wh.none", "c=3"},
		"whiteout in same layer": {"a=1 | a=2 .wh.a", "a=2"},
		"opaque directory":       {"d/a=1 d/e/b=2 c=3 | d/e/f=4 d/.wh..wh..opq d/g=5", "c=3 d/e/f=4 d/g=5"},
		"repeated directory":     {"d/ d/a=1 | d/ d/b=2", "d/a=1 d/b=2"},
		"changed types":          {"a/x=1 b=2 c/y=3 | a=4 b/ b/z=5 c>b", "a=4 b/z=5 c>b"},
		"symlinks to a directory": {"lib>usr/lib var/run>/run | lib/a=1 var/run/b=2",
			"lib>usr/lib var/run>/run usr/lib/a=1 run/b=2"},
	} {
		t.Run(name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			h := HostImage{Name: "x"}
			for layer := range strings.SplitSeq(c.layers, "|") {
				h.Layers = append(h.Layers, m.Blobs.Add(gzipLayer(t, layer)))
			}

			want := map[string]string{}
			for text := range strings.FieldsSeq(c.want) {
				e, content := parseEntry(text)
				want[path.Join(h.Dir(), e.Name)] = "-rwxr-xr-x " + content
				if e.Typeflag == tar.TypeSymlink {
					want[path.Join(h.Dir(), e.Name)] = "→ " + e.Linkname
				}
			}

			before := m.Apply(t, h)
			if err := h.Apply(t.Context(), m.Env, before); err != nil { // a repair finds the files of all layers
				t.Fatal(err)
			}
			got := m.Files.Tree(t)
			delete(got, h.fingerprintRecord().Path)
			delete(got, h.stampRecord().Path)
			if !maps.Equal(got, want) || len(m.Differs(t, h)) > 0 {
				t.Errorf("got %q, want %q; the diff is %q", got, want, m.Differs(t, h))
			}
		})
	}
}

func TestImageTreeRefuses(t *testing.T) {
	for entries, want := range map[string]string{
		"a&none": "not a file of the image", "d/ a&d": "not a file of the image", "a&../b": "leaves the image",
		"a=1 a/b=2": "not a directory", "a>b b>a a/c=1": "more than 40 symlinks", "a>/.. a/b=1": "leaves the image",
	} {
		tree := newImageTree()
		var err error
		for i, text := range strings.Fields(entries) {
			e, _ := parseEntry(text)
			err = errors.Join(err, tree.add(entryID{index: i}, e))
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", entries, err, want)
		}
	}
}

// Every path in the tree stays inside the image, and has only directories above it.
func FuzzImageTree(f *testing.F) {
	f.Add("l>.. l/out=1 | d/a=1 d>/etc d/b&d/a | .wh.d d/.wh..wh..opq ../x/ e>/ e/. e/..")
	f.Fuzz(func(t *testing.T, layers string) {
		tree := newImageTree()
		for layer, entries := range strings.Split(layers, "|") {
			for i, text := range strings.Fields(entries) {
				e, _ := parseEntry(text)
				_ = tree.add(entryID{layer, i}, e)
			}
		}

		types := map[string]byte{}
		_ = tree.root.walk(".", func(name string, n *imageNode) error {
			if _, twice := types[name]; twice ||
				!fs.ValidPath(name) ||
				(name != "." && types[path.Dir(name)] != tar.TypeDir) {
				t.Errorf("the tree has %q", name)
			}
			types[name] = n.header.Typeflag
			return nil
		})
	})
}
