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

// rootFiles implements resource.Files below a directory. The user who runs the tests is reported as root.
type rootFiles struct {
	Root string
	Room uint64
	// Opened lists the paths that were opened.
	Opened []string
}

// At returns the real path of a file.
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

func (f *rootFiles) Lock(context.Context, string) (func(), error) { return func() {}, nil }

func (f *rootFiles) Free(string) (uint64, error) { return f.Room, nil }

// Tree returns every file below the root with its mode and content, or its link target.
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

// ExecFunc implements resource.Exec with a function.
type ExecFunc func(ctx context.Context, c resource.Command) (resource.Output, error)

func (f ExecFunc) Run(ctx context.Context, c resource.Command) (resource.Output, error) {
	return f(ctx, c)
}

// blobs holds contents by digest. As with real blobs, reading a damaged one ends with an error.
type blobs struct {
	Content map[string][]byte
	Damaged []string
	Asked   []string
}

// Add stores a content and returns its digest.
func (b *blobs) Add(content []byte) string {
	if b.Content == nil {
		b.Content = map[string][]byte{}
	}
	b.Content[resource.DigestOf(content)] = content
	return resource.DigestOf(content)
}

// ErrDamaged is returned at the end of a damaged blob.
var ErrDamaged = errors.New("the blob does not match its digest")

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
	Said  []string // progress messages
}

// NewRootMachine returns an empty machine with ample disk space.
func NewRootMachine(t *testing.T) *RootMachine {
	m := &RootMachine{Files: &rootFiles{Root: t.TempDir(), Room: 1 << 40}, Blobs: &blobs{}, kept: &blobs{}}
	m.Env = &resource.Env{
		Files: m.Files, Blob: m.Blobs.open,
		Kept:     func(digest string) (io.ReadCloser, error) { return m.kept.open(t.Context(), digest) },
		Progress: func(message string) { m.Said = append(m.Said, message) },
	}
	return m
}

// Write creates a file.
func (m *RootMachine) Write(t *testing.T, name, content string, mode fs.FileMode) {
	t.Helper()
	if err := m.Files.Write(name, resource.Attributes{Mode: mode}, strings.NewReader(content)); err != nil {
		t.Fatal(err)
	}
}

// Observe observes a resource and fails the test on an error.
func (m *RootMachine) Observe(t *testing.T, r resource.Resource) resource.Observed {
	t.Helper()
	o, err := r.Observe(t.Context(), m.Env)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// Apply saves the files that a Keeper replaces and applies the resource. It returns the observation from before.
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
	if remaining := r.Diff(m.Observe(t, r)); len(remaining) > 0 {
		t.Fatalf("differences remain after Apply: %s", remaining)
	}
	return before
}

// Differs returns a resource's pending changes as strings.
func (m *RootMachine) Differs(t *testing.T, r resource.Resource) []string {
	t.Helper()
	var words []string
	for _, c := range r.Diff(m.Observe(t, r)) {
		words = append(words, c.String())
	}
	return words
}

// ArchiveOf returns a zstd-compressed tar archive of name and content pairs. A name that ends in a slash is a
// directory.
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
