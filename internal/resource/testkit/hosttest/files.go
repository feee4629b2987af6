package hosttest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

type kind int

const (
	file kind = iota
	directory
	link
)

func (k kind) String() string { return [...]string{"file", "directory", "link"}[k] }

// node is a file, directory or link. Nodes are replaced instead of modified, so that readers see a consistent value.
type node struct {
	kind       kind
	attributes resource.Attributes
	content    []byte
	holds      *content // the shared copy behind content, if any
	link       string
	inode      uint64
	written    time.Time // last change of the content
	changed    time.Time // last change of the content or attributes
}

// node assigns an inode number and timestamps to a new node.
func (m *Machine) node(n node) *node {
	m.inodes++
	n.inode = m.inodes
	n.written = m.now()
	n.changed = n.written
	return &n
}

// maxLinks is the maximum number of symbolic links in a path, as on Linux.
const maxLinks = 40

// Values for the argument follow, which decides whether a symbolic link at the end of a path is expanded.
const (
	followLastLink = true
	keepLastLink   = false
)

// resolve expands the symbolic links in a path. It expands the last element only if follow is set.
func (m *Machine) resolve(name string, follow bool) (string, error) {
	name = path.Clean("/" + name)
	for range maxLinks {
		linkPath, rest, found := m.firstLink(name, follow)
		if !found {
			return name, nil
		}
		target := m.nodes[linkPath].link
		if !path.IsAbs(target) {
			target = path.Join(path.Dir(linkPath), target)
		}
		name = path.Join(target, rest)
	}
	return "", &fs.PathError{Op: "open", Path: name, Err: syscall.ELOOP}
}

// firstLink splits a path after its first symbolic link.
func (m *Machine) firstLink(name string, follow bool) (through, rest string, found bool) {
	for i := 1; i <= len(name); i++ {
		if (i < len(name) && name[i] != '/') || (i == len(name) && !follow) {
			continue
		}
		if n := m.nodes[name[:i]]; n != nil && n.kind == link {
			return name[:i], name[i:], true
		}
	}
	return "", "", false
}

func (m *Machine) find(name string, follow bool) (*node, error) {
	p, err := m.resolve(name, follow)
	if err != nil {
		return nil, err
	}
	n := m.nodes[p]
	if n == nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.ENOENT}
	}
	return n, nil
}

// resolveInDirectory is like resolve, but fails if the path is below something other than a directory.
func (m *Machine) resolveInDirectory(name string, follow bool) (string, error) {
	p, err := m.resolve(name, follow)
	if err != nil {
		return "", err
	}
	for dir := path.Dir(p); dir != "/"; dir = path.Dir(dir) {
		if n := m.nodes[dir]; n != nil && n.kind != directory {
			return "", &fs.PathError{Op: "open", Path: name, Err: syscall.ENOTDIR}
		}
	}
	return p, nil
}

// makeParents creates the missing parent directories of a path, and returns the resolved path.
func (m *Machine) makeParents(name string) (string, error) {
	p, err := m.resolve(name, keepLastLink)
	if err != nil {
		return "", err
	}

	var missing []string
	for dir := path.Dir(p); ; dir = path.Dir(dir) {
		n := m.nodes[dir]
		if n != nil && n.kind != directory {
			return "", fmt.Errorf("%s is not a directory; move it away if it is not needed", dir)
		}
		if n != nil {
			break
		}
		missing = append(missing, dir)
	}

	for _, dir := range missing {
		m.nodes[dir] = m.node(node{kind: directory, attributes: resource.Attributes{Mode: 0o755, Owner: "root",
			Group: "root"}})
	}
	return p, nil
}

// withDefaults reduces a mode to its permission bits, and uses root for a missing owner or group.
func withDefaults(a resource.Attributes) resource.Attributes {
	a.Mode = a.Mode.Perm()
	if a.Owner == "" {
		a.Owner = "root"
	}
	if a.Group == "" {
		a.Group = "root"
	}
	return a
}

// files implements resource.Files.
type files struct{ m *Machine }

// Stat describes a file, a directory or a symbolic link. It does not follow a link at the end of the path.
func (f files) Stat(name string) (resource.Info, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	n, err := f.m.find(name, keepLastLink)
	if err != nil {
		return resource.Info{}, err
	}

	i := resource.Info{Mode: n.attributes.Mode, Owner: n.attributes.Owner, Group: n.attributes.Group,
		ModTime: n.written, Changed: n.changed, Inode: n.inode}
	switch n.kind {
	case directory:
		i.Type = fs.ModeDir
	case link:
		i.Type = fs.ModeSymlink
		i.Link = n.link
	default:
		i.Size = int64(len(n.content))
	}
	return i, nil
}

func (f files) Open(name string) (io.ReadCloser, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	n, err := f.m.find(name, followLastLink)
	if err != nil {
		return nil, err
	}
	if n.kind == directory {
		return nil, &fs.PathError{Op: "read", Path: name, Err: syscall.EISDIR}
	}
	return io.NopCloser(bytes.NewReader(n.content)), nil
}

// Write creates or replaces a file, and creates its missing parent directories. It fails with ENOSPC if the content is
// larger than the simulated free space.
func (f files) Write(name string, a resource.Attributes, content io.Reader) error {
	if err := f.m.before("write %s", name); err != nil {
		return err
	}

	// Read without the lock, because the content may arrive slowly.
	b, err := io.ReadAll(content)
	if err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	shared := f.m.contents.intern(b)
	f.m.mu.Lock()
	defer f.m.mu.Unlock()

	if uint64(len(b)) > f.m.free {
		return fmt.Errorf("writing %s: %w", name, syscall.ENOSPC)
	}

	p, err := f.m.makeParents(name)
	if err != nil {
		return err
	}
	if n := f.m.nodes[p]; n != nil && n.kind == directory {
		return &fs.PathError{Op: "rename", Path: name, Err: syscall.EISDIR}
	}
	f.m.nodes[p] = f.m.node(node{content: shared.bytes, holds: shared, attributes: withDefaults(a)})
	return nil
}

// SetAttributes sets the mode, owner and group of a path. It updates the change time only if one of them differs.
func (f files) SetAttributes(name string, a resource.Attributes) error {
	if err := f.m.before("attributes %s", name); err != nil {
		return err
	}
	f.m.mu.Lock()
	defer f.m.mu.Unlock()

	p, err := f.m.resolveInDirectory(name, keepLastLink)
	if err != nil {
		return err
	}
	n := f.m.nodes[p]
	if n == nil {
		return &fs.PathError{Op: "chmod", Path: name, Err: syscall.ENOENT}
	}

	updated := *n // a copy, because readers may still hold the old node
	updated.attributes = withDefaults(a)
	if n.kind == link { // a link has no permissions of its own
		updated.attributes.Mode = n.attributes.Mode
	}
	if updated.attributes != n.attributes {
		updated.changed = f.m.now()
	}
	f.m.nodes[p] = &updated
	return nil
}

// Mkdir creates a directory and its missing parents. If the directory exists, it only sets the attributes.
func (f files) Mkdir(name string, a resource.Attributes) error {
	if err := f.m.before("mkdir %s", name); err != nil {
		return err
	}
	f.m.mu.Lock()
	defer f.m.mu.Unlock()

	p, err := f.m.makeParents(name)
	if err != nil {
		return err
	}
	n := f.m.nodes[p]
	if n == nil {
		n = f.m.node(node{kind: directory})
	}
	if n.kind != directory {
		return fmt.Errorf("%s is a %s; move it away if it is not needed", name, n.kind)
	}

	updated := *n // a copy, because readers may still hold the old node
	updated.attributes = withDefaults(a)
	f.m.nodes[p] = &updated
	return nil
}

// Link creates a symbolic link to target, and its missing parent directories. It replaces a file or a link, but not a
// directory.
func (f files) Link(target, name string) error {
	if err := f.m.before("link %s", name); err != nil {
		return err
	}
	f.m.mu.Lock()
	defer f.m.mu.Unlock()

	p, err := f.m.makeParents(name)
	if err != nil {
		return err
	}
	if n := f.m.nodes[p]; n != nil && n.kind == directory {
		return &fs.PathError{Op: "rename", Path: name, Err: syscall.EEXIST}
	}
	f.m.nodes[p] = f.m.node(node{kind: link, link: target, attributes: resource.Attributes{Mode: 0o777, Owner: "root",
		Group: "root"}})
	return nil
}

// Remove removes a file, a link or an empty directory. A missing path is not an error.
func (f files) Remove(name string) error {
	if err := f.m.before("remove %s", name); err != nil {
		return err
	}
	f.m.mu.Lock()
	defer f.m.mu.Unlock()

	p, err := f.m.resolve(name, keepLastLink)
	if err != nil {
		return err
	}
	if len(f.m.below(p)) > 0 {
		return &fs.PathError{Op: "remove", Path: name, Err: syscall.ENOTEMPTY}
	}
	delete(f.m.nodes, p)
	return nil
}

// Move renames a path, with everything below it. The destination must not exist.
func (f files) Move(from, to string) error {
	if err := f.m.before("move %s", from); err != nil {
		return err
	}
	f.m.mu.Lock()
	defer f.m.mu.Unlock()

	source, err := f.m.resolveInDirectory(from, keepLastLink)
	if err != nil {
		return err
	}
	destination, err := f.m.resolveInDirectory(to, keepLastLink)
	if err != nil {
		return err
	}

	if f.m.nodes[source] == nil {
		return &fs.PathError{Op: "move", Path: from, Err: fs.ErrNotExist}
	}
	if f.m.nodes[destination] != nil {
		return &fs.PathError{Op: "move", Path: to, Err: fs.ErrExist}
	}

	for _, p := range append(f.m.below(source), source) {
		f.m.nodes[destination+strings.TrimPrefix(p, source)] = f.m.nodes[p]
		delete(f.m.nodes, p)
	}
	return nil
}

// below returns the paths inside a directory, at any depth.
func (m *Machine) below(dir string) []string {
	var found []string
	prefix := strings.TrimSuffix(dir, "/") + "/"
	for p := range m.nodes {
		if p != dir && strings.HasPrefix(p, prefix) {
			found = append(found, p)
		}
	}
	return found
}

// RemoveAll removes a path and everything below it. A missing path is not an error.
func (f files) RemoveAll(name string) error {
	if err := f.m.before("remove all %s", name); err != nil {
		return err
	}
	f.m.mu.Lock()
	defer f.m.mu.Unlock()

	p, err := f.m.resolveInDirectory(name, keepLastLink)
	if err != nil {
		return err
	}
	for _, descendant := range f.m.below(p) {
		delete(f.m.nodes, descendant)
	}
	delete(f.m.nodes, p)
	return nil
}

// Clear removes the contents of a directory, except "lost+found". A missing directory is not an error.
func (f files) Clear(name string) error {
	if err := f.m.before("clear %s", name); err != nil {
		return err
	}
	f.m.mu.Lock()
	defer f.m.mu.Unlock()

	dir, err := f.m.resolveInDirectory(name, followLastLink)
	if err != nil {
		return err
	}
	if n := f.m.nodes[dir]; n != nil && n.kind != directory {
		return &fs.PathError{Op: "open", Path: name, Err: syscall.ENOTDIR}
	}

	for _, descendant := range f.m.below(dir) {
		if rest := strings.TrimPrefix(descendant, dir+"/"); rest != "lost+found" &&
			!strings.HasPrefix(rest, "lost+found/") {
			delete(f.m.nodes, descendant)
		}
	}
	return nil
}

// List returns the sorted names of a directory's entries.
func (f files) List(name string) ([]string, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()

	dir, err := f.m.resolveInDirectory(name, followLastLink)
	if err != nil {
		return nil, err
	}
	n := f.m.nodes[dir]
	switch {
	case n == nil:
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.ENOENT}
	case n.kind != directory:
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.ENOTDIR}
	}

	names := []string{}
	for _, descendant := range f.m.below(dir) {
		if path.Dir(descendant) == dir {
			names = append(names, path.Base(descendant))
		}
	}
	slices.Sort(names)
	return names, nil
}

func (f files) Free(string) (uint64, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return f.m.free, nil
}

// Lock reports the lock and its release as operations. It never waits.
func (f files) Lock(_ context.Context, name string) (func(), error) {
	return func() { _ = f.m.before("unlock %s", name) }, f.m.before("lock %s", name)
}
