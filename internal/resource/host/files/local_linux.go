package files

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/resource"
)

// Local accesses the files of this machine, or the files below another root directory.
type Local struct {
	tree     tree
	hostRoot bool // true if the root is "/"
	owners   *localOwners
	labels   *labeler // nil without SELinux, and below another root directory
}

// tree is the subset of os.Root that Local uses. os.Root cannot follow symlinks with absolute targets, so the real root
// needs another implementation.
type tree interface {
	Lstat(name string) (fs.FileInfo, error)
	Readlink(name string) (string, error)
	OpenFile(name string, flag int, mode fs.FileMode) (*os.File, error)
	Mkdir(name string, mode fs.FileMode) error
	Symlink(target, name string) error
	Rename(from, to string) error
	Remove(name string) error
	RemoveAll(name string) error
	Chmod(name string, mode fs.FileMode) error
	Lchown(name string, uid, gid int) error
	Close() error
}

// hostTree implements tree for "/".
type hostTree struct{}

func (hostTree) Lstat(name string) (fs.FileInfo, error)    { return os.Lstat(name) }
func (hostTree) Readlink(name string) (string, error)      { return os.Readlink(name) }
func (hostTree) Mkdir(name string, mode fs.FileMode) error { return os.Mkdir(name, mode) }
func (hostTree) Symlink(target, name string) error         { return os.Symlink(target, name) }
func (hostTree) Rename(from, to string) error              { return os.Rename(from, to) }
func (hostTree) Remove(name string) error                  { return os.Remove(name) }
func (hostTree) RemoveAll(name string) error               { return os.RemoveAll(name) }
func (hostTree) Chmod(name string, mode fs.FileMode) error { return os.Chmod(name, mode) }
func (hostTree) Lchown(name string, uid, gid int) error    { return os.Lchown(name, uid, gid) }
func (hostTree) Close() error                              { return nil }
func (hostTree) OpenFile(name string, flag int, mode fs.FileMode) (*os.File, error) {
	return os.OpenFile(name, flag, mode)
}

// NewLocal returns a Local for the given root directory. Paths cannot escape from that directory. The caller must close
// the Local.
func NewLocal(root string) (Local, error) {
	if filepath.Clean(root) == "/" {
		return Local{tree: hostTree{}, hostRoot: true, owners: &localOwners{}, labels: hostLabeler()}, nil
	}
	r, err := os.OpenRoot(root)
	if err != nil {
		return Local{}, fmt.Errorf("opening the root directory: %w", err)
	}
	return Local{tree: r, owners: &localOwners{}}, nil
}

// Close releases the root directory.
func (l Local) Close() error { return l.tree.Close() }

// treePath converts an absolute path to the form that l.tree expects.
func (l Local) treePath(name string) string {
	if l.hostRoot {
		return path.Clean(name)
	}
	return cmp.Or(strings.TrimPrefix(path.Clean("/"+name), "/"), ".")
}

// Stat returns a file's metadata. It does not follow symlinks.
func (l Local) Stat(name string) (resource.Info, error) {
	fi, err := l.tree.Lstat(l.treePath(name))
	if err != nil {
		return resource.Info{}, notDirAsNotExist(err)
	}
	info := resource.Info{Type: fi.Mode().Type(), Mode: fi.Mode().Perm(), Size: fi.Size()}
	if info.Type&fs.ModeSymlink != 0 {
		if info.Link, err = l.tree.Readlink(l.treePath(name)); err != nil {
			return resource.Info{}, err
		}
	}

	st, ok := fi.Sys().(*syscall.Stat_t)
	if !ok {
		return resource.Info{}, fmt.Errorf("cannot determine the owner of %s", name)
	}

	info.ModTime = fi.ModTime()
	info.Changed = time.Unix(st.Ctim.Unix())
	info.Inode = st.Ino
	if info.Owner, err = l.ownerName("/etc/passwd", st.Uid); err != nil {
		return resource.Info{}, err
	}
	info.Group, err = l.ownerName("/etc/group", st.Gid)
	return info, err
}

// notDirAsNotExist makes ENOTDIR, the error for a path that passes through a regular file, match fs.ErrNotExist.
func notDirAsNotExist(err error) error {
	if errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	}
	return err
}

// Open opens a file for reading. It follows symlinks.
func (l Local) Open(name string) (io.ReadCloser, error) {
	f, err := l.tree.OpenFile(l.treePath(name), os.O_RDONLY, 0)
	if err != nil {
		return nil, notDirAsNotExist(err)
	}
	return f, nil
}

// tempPath returns the temporary path at which a file is created before it is renamed to name. The path is
// deterministic, so the next process replaces any leftover of a killed one. It starts with a dot, so programs that read
// a whole directory skip it.
func tempPath(name string) string {
	return path.Join(path.Dir(name), "."+path.Base(name)+".kubewright")
}

// Write replaces a file atomically, by writing a temporary file and renaming it.
func (l Local) Write(name string, a resource.Attributes, content io.Reader) (err error) {
	if err := l.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	temp := l.treePath(tempPath(name))
	if err := l.tree.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	f, err := l.tree.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = f.Close()
			_ = l.tree.Remove(temp)
		}
	}()

	if _, err := io.Copy(f, content); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	if err := l.setOwnerAndMode(temp, a); err != nil {
		return err
	}
	if err := l.labels.label(temp, name, 0); err != nil { // 0 is the type of a regular file
		return err
	}

	if err := f.Sync(); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	if err := l.tree.Rename(temp, l.treePath(name)); err != nil {
		return err
	}
	return l.sync(path.Dir(name))
}

// sync flushes a directory's entries to disk.
func (l Local) sync(dir string) error {
	d, err := l.tree.OpenFile(l.treePath(dir), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// setOwnerAndMode sets the owner and mode of a file, given by its tree path.
func (l Local) setOwnerAndMode(treePath string, a resource.Attributes) error {
	uid, err := l.ownerID("/etc/passwd", a.Owner)
	if err != nil {
		return err
	}

	gid, err := l.ownerID("/etc/group", a.Group)
	if err != nil {
		return err
	}
	fi, err := l.tree.Lstat(treePath)
	if err != nil {
		return err
	}

	if st, ok := fi.Sys().(*syscall.Stat_t); !ok || int(st.Uid) != uid || int(st.Gid) != gid {
		if err := l.tree.Lchown(treePath, uid, gid); err != nil {
			return err
		}
	}
	if fi.Mode()&fs.ModeSymlink != 0 {
		return nil // symlinks have no mode
	}
	if fi.Mode().Perm() == a.Mode.Perm() && a.Mode&fs.ModeSetgid == 0 {
		return nil // the comparison ignores the setgid bit, so Chmod is skipped only if that bit is not wanted
	}
	return l.tree.Chmod(treePath, a.Mode&(fs.ModePerm|fs.ModeSetgid))
}

// SetAttributes sets a file's owner and mode if they differ.
func (l Local) SetAttributes(name string, a resource.Attributes) error {
	return l.setOwnerAndMode(l.treePath(name), a)
}

// mkdirAll creates a directory and its missing parents, with mode 0755.
func (l Local) mkdirAll(dir string) error {
	fi, err := l.tree.Lstat(l.treePath(dir))
	switch {
	case err == nil && fi.Mode()&fs.ModeSymlink != 0:
		_, err := l.List(dir) // the symlink must point to a directory
		return err
	case err == nil && !fi.IsDir():
		return fmt.Errorf("%s is not a directory; move it away if it is not needed", dir)
	case err == nil: // the directory exists
		return nil
	case !errors.Is(notDirAsNotExist(err), fs.ErrNotExist):
		return err
	}
	return l.Mkdir(dir, resource.Attributes{Mode: 0o755}) // Mkdir calls mkdirAll for the parent
}

// Mkdir creates a directory. If the directory exists, Mkdir sets its attributes.
func (l Local) Mkdir(name string, a resource.Attributes) error {
	if name := path.Clean(name); name != "/" {
		if err := l.mkdirAll(path.Dir(name)); err != nil {
			return err
		}
	}

	switch err := l.tree.Mkdir(l.treePath(name), 0o700); {
	case err == nil:
		// Set the SELinux label. The directory was created under its final name, so both paths are the same.
		if err := l.labels.label(name, name, fs.ModeDir); err != nil {
			_ = l.tree.Remove(l.treePath(name)) // the next attempt would not label an existing directory
			return err
		}
		if err := l.setOwnerAndMode(l.treePath(name), a); err != nil {
			return err
		}
		return l.sync(path.Dir(name))
	case !errors.Is(err, fs.ErrExist):
		return err
	}

	// The path already exists.
	if fi, err := l.tree.Lstat(l.treePath(name)); err != nil {
		return err
	} else if !fi.IsDir() {
		return fmt.Errorf("%s is a %s, not a directory; move it away if it is not needed", name, TypeName(fi.Mode().Type()))
	}
	return l.setOwnerAndMode(l.treePath(name), a)
}

// Link replaces a symlink atomically, by creating a temporary link and renaming it.
func (l Local) Link(target, name string) error {
	if err := l.mkdirAll(path.Dir(name)); err != nil {
		return err
	}
	temp := l.treePath(tempPath(name))
	if err := l.tree.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := l.tree.Symlink(target, temp); err != nil {
		return err
	}

	err := l.labels.label(temp, name, fs.ModeSymlink)
	if err == nil {
		err = l.tree.Rename(temp, l.treePath(name))
	}
	if err != nil {
		_ = l.tree.Remove(temp)
		return err
	}
	return l.sync(path.Dir(name))
}

// Remove removes a file, a link or an empty directory.
func (l Local) Remove(name string) error {
	err := l.tree.Remove(l.treePath(name))
	if errors.Is(notDirAsNotExist(err), fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return l.sync(path.Dir(name))
}

// RemoveAll removes a path and everything below it. It never descends into other file systems, which may hold other
// users' data. If the path is itself a mount point, the empty directory remains.
func (l Local) RemoveAll(name string) error {
	if l.hostRoot {
		if done, err := l.clearMounted(name); done || err != nil {
			return err
		}
	}
	if err := l.tree.RemoveAll(l.treePath(name)); err != nil {
		return err
	}
	if err := l.sync(path.Dir(name)); !errors.Is(notDirAsNotExist(err), fs.ErrNotExist) {
		return err
	}
	return nil
}

// clearMounted fails if anything is mounted below a path. If the path is itself a mount point, it empties the
// directory. done is true if the caller has nothing left to remove.
func (l Local) clearMounted(name string) (done bool, err error) {
	parent, err := filepath.EvalSymlinks(path.Dir(path.Clean(name)))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	isMountPoint, err := l.checkNoMountsBelow(path.Join(parent, path.Base(name)))
	if !isMountPoint || err != nil {
		return false, err
	}
	return true, l.empty(name)
}

// checkNoMountsBelow fails if anything is mounted below name, which must not contain symlinks. It reports whether name
// is itself a mount point.
func (l Local) checkNoMountsBelow(name string) (isMountPoint bool, err error) {
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(name))
	if err != nil {
		return false, fmt.Errorf("listing mounts below %s: %w", name, err)
	}
	for _, m := range mounts {
		if m.Mountpoint != name {
			return false, fmt.Errorf("cannot remove %s, because a file system is mounted at %s; unmount it", name,
				m.Mountpoint)
		}
		isMountPoint = true
	}
	return isMountPoint, nil
}

// Clear removes a directory's contents except lost+found. It removes nothing if anything is mounted below the
// directory.
func (l Local) Clear(name string) error {
	if l.hostRoot { // the paths in the mount table apply only if the root is "/"
		real, err := filepath.EvalSymlinks(name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := l.checkNoMountsBelow(real); err != nil {
			return err
		}
	}
	return l.empty(name)
}

// empty removes all entries of a directory except lost+found, without checking for mounts. A missing directory is not
// an error.
func (l Local) empty(name string) error {
	entries, err := l.List(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if entry == lostAndFound {
			continue
		}
		if err := l.tree.RemoveAll(l.treePath(path.Join(name, entry))); err != nil {
			return err
		}
	}
	return l.sync(name)
}

// List returns the sorted names of a directory's entries.
func (l Local) List(name string) ([]string, error) {
	d, err := l.tree.OpenFile(l.treePath(name), os.O_RDONLY|unix.O_DIRECTORY|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}

	names, err := d.Readdirnames(-1)
	if err := errors.Join(err, d.Close()); err != nil {
		return nil, err
	}
	slices.Sort(names)
	return names, nil
}

// Move renames a file or directory. It fails if the destination exists.
func (l Local) Move(from, to string) error {
	if _, err := l.tree.Lstat(l.treePath(to)); err == nil {
		return &fs.PathError{Op: "move", Path: to, Err: fs.ErrExist}
	} else if !errors.Is(notDirAsNotExist(err), fs.ErrNotExist) {
		return err
	}
	if err := l.tree.Rename(l.treePath(from), l.treePath(to)); err != nil {
		return err
	}

	if path.Dir(from) != path.Dir(to) {
		if err := l.sync(path.Dir(from)); err != nil {
			return err
		}
	}
	return l.sync(path.Dir(to))
}

// Free returns the available bytes on the file system that contains, or would contain, a path.
func (l Local) Free(name string) (uint64, error) {
	for dir := path.Clean(name); ; dir = path.Dir(dir) {
		f, err := l.tree.OpenFile(l.treePath(dir), os.O_RDONLY|unix.O_NONBLOCK, 0)
		if errors.Is(notDirAsNotExist(err), fs.ErrNotExist) && dir != "/" {
			continue
		}
		if err != nil {
			return 0, err
		}

		var st unix.Statfs_t
		err = unix.Fstatfs(int(f.Fd()), &st)
		if err := errors.Join(err, f.Close()); err != nil {
			return 0, fmt.Errorf("checking free disk space for %s: %w", name, err)
		}
		return st.Bavail * uint64(st.Bsize), nil
	}
}
