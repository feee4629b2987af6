package files

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestHostImageComesIsRepairedAndGoes(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	h := HostImage{Name: "x", Content: "sha256:0123456789abcdef", Layers: []string{
		m.Blobs.Add(resourcetest.ArchiveOf(t, [2]string{"bin/"}, [2]string{"bin/x", "lower"})),
		m.Blobs.Add(resourcetest.ArchiveOf(t, [2]string{"bin/x", "upper"})),
	}}
	const program = "/opt/kubewright/images/x-0123456789ab/bin/x"
	before := m.Apply(t, h)
	for name, damage := range map[string]func(string) error{
		"removed": os.Remove, "emptied": func(p string) error { return os.Truncate(p, 0) },
		"not executable": func(p string) error { return os.Chmod(p, 0o644) },
		"overwritten, with the same size and time": func(p string) error {
			info, err := os.Stat(p)
			if err != nil {
				return err
			}
			return errors.Join(os.WriteFile(p+".new", []byte("UPPER"), 0o755),
				os.Chtimes(p+".new", info.ModTime(), info.ModTime()), os.Rename(p+".new", p))
		},
	} {
		if err := damage(m.Files.At(program)); err != nil {
			t.Fatal(err)
		}
		if got := m.Differs(t, h); len(got) != 1 || !strings.Contains(got[0], "bin/x has changed") {
			t.Errorf("%s, the diff is %q", name, got)
		}
		if m.Apply(t, h); m.Files.Tree(t)[program] != "-rwxr-xr-x upper" {
			t.Errorf("%s: after the repair, the files are %q", name, m.Files.Tree(t))
		}
	}

	if err := h.Undo(t.Context(), m.Env, before); err != nil || len(m.Files.Tree(t)) > 0 {
		t.Errorf("Undo left %q: %v", m.Files.Tree(t), err)
	}
}

func TestHostImageStaysInItsDirectory(t *testing.T) {
	for name, entries := range map[string][]tar.Header{
		"upwards":               {{Name: "../out"}},
		"upwards from the root": {{Name: "/../out"}},
		"through a symlink":     {{Name: "l", Typeflag: tar.TypeSymlink, Linkname: ".."}, {Name: "l/out"}},
		"through a replaced parent": {{Name: "l/", Mode: 0o755}, {Name: "l/images/", Mode: 0o755},
			{Name: "l", Typeflag: tar.TypeSymlink, Linkname: "../.."}, {Name: "l/images/out"}},
		"a device": {{Name: "out", Typeflag: tar.TypeChar}},
	} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		for _, e := range entries {
			if err := w.WriteHeader(&e); err != nil {
				t.Fatal(err)
			}
		}

		z, err := zstd.NewWriter(nil)
		if err != nil {
			t.Fatal(err)
		}
		m := resourcetest.NewRootMachine(t)
		h := HostImage{Name: "x", Layers: []string{m.Blobs.Add(z.EncodeAll(archive.Bytes(), nil))}}
		if err := resource.Ensure(t.Context(), m.Env, h); err == nil || m.Observe(t, h).State != resource.Absent {
			t.Errorf("%s: the image counts as unpacked", name)
		}

		for file := range m.Files.Tree(t) {
			if strings.HasSuffix(file, "/out") {
				t.Errorf("%s: Apply wrote %s", name, file)
			}
		}
	}
}
