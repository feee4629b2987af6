package resourcetest

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/resource"
)

// rootFiles are the files below a directory. Whoever runs the tests stands for root.
type rootFiles struct {
	Root string
	Room uint64
	// Opened are the paths that were read.
	Opened []string
}

// At is where a file really is.
func (f *rootFiles) At(name string) string { return filepath.Join(f.Root, name) }

func (f *rootFiles) Stat(name string) (resource.Info, error) {
	i, err := os.Lstat(f.At(name))
	if err != nil {
		return resource.Info{}, err
	}
	s := i.Sys().(*syscall.Stat_t)
	info := resource.Info{Type: i.Mode().Type(), Mode: i.Mode().Perm(), Owner: "root", Group: "root", Size: i.Size(),
		ModTime: i.ModTime(), Changed: time.Unix(s.Ctim.Unix()), Inode: s.Ino}
	if i.Mode()&fs.ModeSymlink != 0 {
		info.Link, err = os.Readlink(f.At(name))
	}
	return info, err
}

func (f *rootFiles) Open(name string) (io.ReadCloser, error) {
	f.Opened = append(f.Opened, name)
	return os.Open(f.At(name))
}

func (f *rootFiles) Write(name string, a resource.Attributes, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(f.At(name)), 0o755); err != nil {
		return err
	}
	w, err := os.CreateTemp(filepath.Dir(f.At(name)), ".new-")
	if err != nil {
		return err
	}
	_, err = io.Copy(w, content)
	if err := errors.Join(err, w.Chmod(a.Mode), w.Close()); err != nil {
		return errors.Join(err, os.Remove(w.Name()))
	}
	return os.Rename(w.Name(), f.At(name))
}

func (f *rootFiles) SetAttributes(name string, a resource.Attributes) error {
	return os.Chmod(f.At(name), a.Mode)
}

func (f *rootFiles) Mkdir(name string, a resource.Attributes) error {
	return os.MkdirAll(f.At(name), a.Mode)
}

func (f *rootFiles) Link(target, name string) error {
	if err := f.Remove(name); err != nil {
		return err
	}
	return os.Symlink(target, f.At(name))
}

func (f *rootFiles) Remove(name string) error {
	if err := os.Remove(f.At(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (f *rootFiles) Move(from, to string) error { return os.Rename(f.At(from), f.At(to)) }

func (f *rootFiles) RemoveAll(name string) error { return os.RemoveAll(f.At(name)) }

func (f *rootFiles) Clear(name string) error {
	names, err := f.List(name)
	for _, n := range names {
		err = errors.Join(err, f.RemoveAll(filepath.Join(name, n)))
	}
	return err
}

func (f *rootFiles) List(name string) ([]string, error) {
	entries, err := os.ReadDir(f.At(name))
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (f *rootFiles) Free(string) (uint64, error) { return f.Room, nil }

// Tree lists all that is below the root, with contents, targets of links and modes.
func (f *rootFiles) Tree(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.WalkDir(f.Root, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		rel, _ := filepath.Rel(f.Root, name)
		i, err := d.Info()
		if err != nil {
			return err
		}
		if i.Mode()&fs.ModeSymlink != 0 {
			target, err := os.Readlink(name)
			all["/"+rel] = "→ " + target
			return err
		}
		b, err := os.ReadFile(name)
		all["/"+rel] = i.Mode().String() + " " + string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// ExecFunc answers for the programs of a machine.
type ExecFunc func(ctx context.Context, c resource.Command) (resource.Output, error)

func (f ExecFunc) Run(ctx context.Context, c resource.Command) (resource.Output, error) {
	return f(ctx, c)
}

// blobs are contents by digest. Like the real ones they end with an error if they are damaged.
type blobs struct {
	Content map[string][]byte
	Damaged []string
	Asked   []string
}

// Add has a content be there, and gives its digest.
func (b *blobs) Add(content []byte) string {
	if b.Content == nil {
		b.Content = map[string][]byte{}
	}
	b.Content[resource.DigestOf(content)] = content
	return resource.DigestOf(content)
}

// ErrDamaged is what reading a damaged blob ends with.
var ErrDamaged = errors.New("the blob is not what its digest says")

func (b *blobs) open(_ context.Context, digest string) (io.ReadCloser, error) {
	b.Asked = append(b.Asked, digest)
	content, ok := b.Content[digest]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return io.NopCloser(&verifying{content: content, bad: slices.Contains(b.Damaged, digest)}), nil
}

type verifying struct {
	content []byte
	bad     bool
}

func (v *verifying) Read(p []byte) (int, error) {
	if len(v.content) == 0 {
		if v.bad {
			return 0, ErrDamaged
		}
		return 0, io.EOF
	}
	n := copy(p, v.content)
	v.content = v.content[n:]
	return n, nil
}

// RootMachine is a machine whose files are below a temporary root.
type RootMachine struct {
	*resource.Env
	Files *rootFiles
	Blobs *blobs
	kept  *blobs
	Said  []string // progress
}

// NewRootMachine has disk space, and nothing on it.
func NewRootMachine(t *testing.T) *RootMachine {
	m := &RootMachine{Files: &rootFiles{Root: t.TempDir(), Room: 1 << 40}, Blobs: &blobs{}, kept: &blobs{}}
	m.Env = &resource.Env{
		Files: m.Files, Blob: m.Blobs.open,
		Kept:     func(digest string) (io.ReadCloser, error) { return m.kept.open(t.Context(), digest) },
		Progress: func(message string) { m.Said = append(m.Said, message) },
	}
	return m
}

// Write makes a file.
func (m *RootMachine) Write(t *testing.T, name, content string, mode fs.FileMode) {
	t.Helper()
	if err := m.Files.Write(name, resource.Attributes{Mode: mode}, strings.NewReader(content)); err != nil {
		t.Fatal(err)
	}
}

// Observe looks at a resource.
func (m *RootMachine) Observe(t *testing.T, r resource.Resource) resource.Observed {
	t.Helper()
	o, err := r.Observe(t.Context(), m.Env)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// Apply keeps what is to be kept and applies; it returns what was there before.
func (m *RootMachine) Apply(t *testing.T, r resource.Resource) resource.Observed {
	t.Helper()
	before := m.Observe(t, r)
	if k, ok := r.(resource.Keeper); ok {
		for _, name := range k.Keeps() {
			if b, err := os.ReadFile(m.Files.At(name)); err == nil {
				m.kept.Add(b)
			}
		}
	}
	if err := resource.Ensure(t.Context(), m.Env, r); err != nil {
		t.Fatal(err)
	}
	if left := r.Diff(m.Observe(t, r)); len(left) > 0 {
		t.Fatalf("after Apply there is still %s", left)
	}
	return before
}

// Differs are the changes in words.
func (m *RootMachine) Differs(t *testing.T, r resource.Resource) []string {
	t.Helper()
	var words []string
	for _, c := range r.Diff(m.Observe(t, r)) {
		words = append(words, c.String())
	}
	return words
}

// ArchiveOf is a tar archive compressed by zstd; what has no content is a directory.
func ArchiveOf(t *testing.T, files ...[2]string) []byte {
	t.Helper()
	var b bytes.Buffer
	z, err := zstd.NewWriter(&b)
	if err != nil {
		t.Fatal(err)
	}
	w := tar.NewWriter(z)
	for _, f := range files {
		h := &tar.Header{Name: f[0], Typeflag: tar.TypeReg, Mode: 0o755, Size: int64(len(f[1]))}
		if strings.HasSuffix(f[0], "/") {
			h.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(h); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, f[1]); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(w.Close(), z.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
