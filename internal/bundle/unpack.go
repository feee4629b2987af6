package bundle

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
)

// PackagesDir is the location of the package repository on a host. Files in the repository refer to this path.
const PackagesDir = "/var/lib/kubewright/packages"

// Unpack verifies and extracts the binaries or packages of a bundle below root, at the paths that they have on a host.
// Binaries get a symlink for each command name, and packages are laid out as a repository (see its apt.conf). Existing
// files are replaced.
func (s *Store) Unpack(ctx context.Context, b *Bundle, kind Kind, root string) error {
	if kind != Programs && kind != Packages {
		return fmt.Errorf("parts of kind %s cannot be unpacked", kind)
	}
	release, err := s.readLock(ctx)
	if err != nil {
		return err
	}
	defer release()

	if err := os.MkdirAll(root, 0o755); err != nil {
		return err
	}
	dir, err := os.OpenRoot(root)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()

	for _, p := range b.Parts {
		if p.Kind != kind {
			continue
		}
		if err := s.unpackPart(ctx, dir, p); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// unpackPart verifies and extracts the blobs of a part in order.
func (s *Store) unpackPart(ctx context.Context, dir *os.Root, p Part) error {
	pool := "" // directory for package files; the repository layer that precedes them sets it
	for _, blob := range p.Blobs {
		err := s.Check(blob.Digest, blob.Size)
		if err != nil {
			return fmt.Errorf("%s, %s: blob %s is %w; run \"kubewright bundle verify\" for details", p.Name, blob.Title,
				blob.Digest, err)
		}

		var names []string
		switch {
		case blob.MediaType == RepositoryLayer:
			names, err = s.unpackLayer(ctx, dir, blob)
			pool = cmp.Or(poolDir(names), pool)
		case p.Kind == Packages:
			err = s.unpackFile(dir, path.Join(pool, path.Base(blob.Title)), blob)
		default:
			names, err = s.unpackLayer(ctx, dir, blob)
			if err == nil && blob.MediaType == ProgramLayer {
				err = linkCommands(dir, names, blob.Commands)
			}
		}
		if err != nil {
			return fmt.Errorf("unpacking %s, %s: %w", p.Name, blob.Title, err)
		}
	}
	return nil
}

// poolDir returns the pool directory next to the last package index among a repository's files, or "" if there is none.
func poolDir(files []string) string {
	for _, name := range slices.Backward(files) {
		if path.Base(name) == "Packages" {
			return path.Join(path.Dir(name), "pool")
		}
	}
	return ""
}

// UnpackProgram verifies and extracts one binary of a bundle below root, and returns its path. The caller must hold the
// lock from Add.
func (s *Store) UnpackProgram(ctx context.Context, program Blob, root string) (string, error) {
	if err := s.Check(program.Digest, program.Size); err != nil {
		return "", fmt.Errorf("the bundle's %s is %w; run \"kubewright bundle verify\" for details", program.Title, err)
	}
	dir, err := os.OpenRoot(root)
	if err != nil {
		return "", err
	}
	defer func() { _ = dir.Close() }()
	_, err = s.unpackLayer(ctx, dir, program)
	return path.Join(root, ProgramPath(program.Title)), err
}

func (s *Store) unpackFile(dir *os.Root, name string, blob Blob) error {
	f, err := s.Blob(blob.Digest)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return write(dir, name, f, 0o644)
}

// unpackLayer unpacks an archive and returns the names of the files in it.
func (s *Store) unpackLayer(ctx context.Context, dir *os.Root, blob Blob) (names []string, err error) {
	err = s.walkVerifiedLayer(ctx, blob, func(h *tar.Header, content io.Reader) error {
		switch h.Typeflag {
		case tar.TypeDir:
			return dir.MkdirAll(h.Name, 0o755)
		case tar.TypeReg:
			names = append(names, h.Name)
			return write(dir, h.Name, content, os.FileMode(h.Mode&0o777))
		}
		return fmt.Errorf("%s is not a regular file or directory", h.Name)
	})
	return names, err
}

// write writes a temporary file in the target directory and renames it to name.
func write(dir *os.Root, name string, r io.Reader, mode os.FileMode) error {
	if err := dir.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}

	temp := path.Join(path.Dir(name), "."+path.Base(name)+".new")
	f, err := dir.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	if err := errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, dir.Remove(temp))
	}
	return dir.Rename(temp, name)
}

// linkCommands creates one symlink for each command name next to each binary in files, which points to that binary. If
// another file has the name of a command, the symlink replaces it.
func linkCommands(dir *os.Root, files, commands []string) error {
	for _, command := range commands {
		for _, binary := range files {
			link := path.Join(path.Dir(binary), command)
			if link == binary {
				continue // the binary itself has this name
			}
			if target, err := dir.Readlink(link); err == nil && target == path.Base(binary) {
				continue // already linked
			}
			if err := dir.Remove(link); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			if err := dir.Symlink(path.Base(binary), link); err != nil {
				return err
			}
		}
	}
	return nil
}
