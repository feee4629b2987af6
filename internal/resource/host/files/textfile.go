package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// maxEdited is the size limit, in bytes, of a text file that is edited in place. Files in /etc are a few KB.
const maxEdited = 1 << 20

// TextFile is a user-owned file in which Kubewright edits some lines and leaves the rest unchanged.
type TextFile struct {
	path       string // with symlinks resolved
	Present    bool
	Text       string
	Attributes resource.Attributes
}

// ReadText reads a file, following symlinks. A missing file has no text, and gets mode 0644 if it is written.
func ReadText(env *resource.Env, name string) (TextFile, error) {
	f := TextFile{path: name, Attributes: resource.Attributes{Mode: 0o644}}
	// Linux follows at most 40 symlinks.
	for range 40 {
		info, err := env.Files.Stat(f.path)
		if errors.Is(err, fs.ErrNotExist) {
			return f, nil
		}
		if err != nil {
			return f, err
		}

		switch {
		case info.Type&fs.ModeSymlink != 0 && path.IsAbs(info.Link):
			f.path = path.Clean(info.Link)
			continue
		case info.Type&fs.ModeSymlink != 0:
			f.path = path.Join(path.Dir(f.path), info.Link)
			continue
		case info.Type != 0:
			return f, fmt.Errorf("%s is a %s, not a file", f.path, TypeName(info.Type))
		case info.Size > maxEdited:
			return f, fmt.Errorf("%s is too large for a configuration file (%d bytes)", f.path, info.Size)
		}

		r, err := env.Files.Open(f.path)
		if errors.Is(err, fs.ErrNotExist) {
			return f, nil // removed since the Stat
		}
		if err != nil {
			return f, err
		}

		f.Present = true
		f.Attributes = resource.Attributes{Mode: info.Mode, Owner: info.Owner, Group: info.Group}
		b, err := io.ReadAll(io.LimitReader(r, maxEdited))
		if err := errors.Join(err, r.Close()); err != nil {
			return f, fmt.Errorf("reading %s: %w", f.path, err)
		}
		f.Text = string(b)
		return f, nil
	}
	return f, fmt.Errorf("%s: too many levels of symbolic links", name)
}

// Write replaces the text.
func (f TextFile) Write(env *resource.Env, text string) error {
	if f.Present && text == f.Text {
		return nil
	}
	return env.Files.Write(f.path, f.Attributes, strings.NewReader(text))
}

// Observe stores the text in o for display. It does so only for a world-readable text file of limited size, because a
// file such as fstab(5) may contain passwords.
func (f TextFile) Observe(o *resource.Observed) {
	if worldReadable(f.Attributes.Mode) && len(f.Text) <= resource.MaxText && isText([]byte(f.Text)) {
		o.Text = f.Text
	}
}
