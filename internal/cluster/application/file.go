package application

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/decrypt"
)

// Limits of one entry. docs/reference/limits.md lists them.
const (
	// maxFile limits a manifest file, a values file, a chart archive, and a file in a chart.
	maxFile = 16 * limited.MiB
	// maxTotal limits all files of a manifest, and an unpacked chart.
	maxTotal = 64 * limited.MiB
	// maxFiles limits the files and subdirectories, and maxDirDepth their nesting.
	maxFiles    = 10_000
	maxDirDepth = 32
	maxObjects  = 5000
)

// file is a file or directory of the user's.
type file struct {
	name string // as the cluster file names it, for messages
	path string // on this computer
}

func (f file) child(name string) file {
	return file{path.Join(f.name, name), filepath.Join(f.path, name)}
}

// errorAt returns an error about a line of the file, or about the whole file if line is 0.
func (f file) errorAt(line int, format string, a ...any) error {
	place := f.name
	if line > 0 {
		place = fmt.Sprintf("%s:%d", f.name, line)
	}
	return errors.New(strings.Map(func(r rune) rune { // names from the disk must not control the terminal
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, place+": "+fmt.Sprintf(format, a...)))
}

// errorf returns an error about the whole file.
func (f file) errorf(format string, a ...any) error { return f.errorAt(0, format, a...) }

// wrap adds the file's name to an error from reading or parsing it.
func (f file) wrap(err error) error {
	if mistake, is := errors.AsType[kubeyaml.Error](err); is {
		return f.errorAt(mistake.Line, "%s", mistake.Message)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return f.errorf("no such file or directory; paths are relative to the cluster file")
	}
	if failed, is := errors.AsType[*fs.PathError](err); is {
		err = failed.Err
	}
	return f.errorf("%v", err)
}

// read returns the content of a regular file. Opening anything else, such as a named pipe, could block.
func (f file) read() ([]byte, error) {
	info, err := os.Stat(f.path)
	if err != nil {
		return nil, f.wrap(err)
	}
	if !info.Mode().IsRegular() {
		return nil, f.errorf("not a regular file")
	}
	content, err := limited.ReadFile(f.path, maxFile)
	if err != nil {
		return nil, f.wrap(err)
	}
	return content, nil
}

// documents parses the file's content, which may be in UTF-16, and reports whether it is encrypted.
func (f file) documents(content []byte, d decrypt.Decrypter) (documents []*yaml.Node, encrypted bool, err error) {
	if content, encrypted, err = d.Open(f.path, content); err != nil {
		return nil, encrypted, f.errorf("%v", err) // wrap would mistake a missing command for a missing file
	}
	if documents, err = kubeyaml.Documents(v1alpha1.Text(content)); err != nil {
		return nil, encrypted, f.wrap(err)
	}
	return documents, encrypted, nil
}

// walker reads the files below a directory, depth first and sorted by name. It follows symbolic links.
type walker struct {
	root file
	// include reports whether to read a file or to enter a directory. relative is its path below root.
	include func(f file, relative string, isDir bool) (bool, error)
	visit   func(f file, relative string, content []byte) error

	files int
	size  limited.Size
}

// walkRoot visits all files below w.root.
func (w *walker) walkRoot() error { return w.walk("") }

// walk visits the files in a directory and its subdirectories, within the limits on their depth and number. relative is
// the path of the directory below w.root, or "" for the root itself.
func (w *walker) walk(relative string) error {
	dir := w.root.child(relative)
	if strings.Count(relative, "/") >= maxDirDepth {
		return w.root.errorf("directories are nested more than %d deep; check for a symbolic link that loops",
			maxDirDepth)
	}
	entries, err := os.ReadDir(dir.path)
	if err != nil {
		return dir.wrap(err)
	}
	w.files += len(entries)
	if w.files > maxFiles {
		return w.root.errorf("more than %d files; check that it is the right directory", maxFiles)
	}

	for _, entry := range entries {
		if err := w.walkEntry(path.Join(relative, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

// walkEntry descends into a directory, or reads a file and passes it to w.visit, unless w.include rejects the entry.
// relative is its path below w.root.
func (w *walker) walkEntry(relative string) error {
	f := w.root.child(relative)
	info, err := os.Stat(f.path)
	// Treat a broken link as a directory, because it may have pointed to one. w.walk then reports the error, unless
	// w.include rejects the entry.
	isDir := err != nil || info.IsDir()
	if included, err := w.include(f, relative, isDir); err != nil || !included {
		return err
	}
	if isDir {
		return w.walk(relative)
	}

	content, err := f.read()
	if err != nil {
		return err
	}
	w.size += limited.Size(len(content))
	if w.size > maxTotal {
		return w.root.wrap(limited.TooLargeError{Limit: maxTotal})
	}
	return w.visit(f, relative, content)
}
