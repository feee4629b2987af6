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

// maxEdited is how large a text file may be that is edited in place, in bytes; those of /etc have a few KB.
const maxEdited = 1 << 20

// TextFile is a file of the user's that is edited, with all but some lines left as they are.
type TextFile struct {
	path       string // of the file itself, not of links to it
	Present    bool
	Text       string
	Attributes resource.Attributes
}

// ReadText reads the file that a path leads to. One that is absent has no text, and 0644 if it is written.
func ReadText(env *resource.Env, name string) (TextFile, error) {
	f := TextFile{path: name, Attributes: resource.Attributes{Mode: 0o644}}
	// As many links as Linux follows.
	for range 40 {
		i, err := env.Files.Stat(f.path)
		if errors.Is(err, fs.ErrNotExist) {
			return f, nil
		}
		if err != nil {
			return f, err
		}
		switch {
		case i.Type&fs.ModeSymlink != 0 && path.IsAbs(i.Link):
			f.path = path.Clean(i.Link)
			continue
		case i.Type&fs.ModeSymlink != 0:
			f.path = path.Join(path.Dir(f.path), i.Link)
			continue
		case i.Type != 0:
			return f, fmt.Errorf("%s is a %s, not a file", f.path, TypeName(i.Type))
		case i.Size > maxEdited:
			return f, fmt.Errorf("%s has %d bytes, which is too much for a file of its kind", f.path, i.Size)
		}
		r, err := env.Files.Open(f.path)
		if errors.Is(err, fs.ErrNotExist) {
			return f, nil // it went just now
		}
		if err != nil {
			return f, err
		}
		f.Present = true
		f.Attributes = resource.Attributes{Mode: i.Mode, Owner: i.Owner, Group: i.Group}
		b, err := io.ReadAll(io.LimitReader(r, maxEdited))
		if err := errors.Join(err, r.Close()); err != nil {
			return f, fmt.Errorf("reading %s: %w", f.path, err)
		}
		f.Text = string(b)
		return f, nil
	}
	return f, fmt.Errorf("%s leads in a circle of links", name)
}

// Write replaces the text.
func (f TextFile) Write(env *resource.Env, text string) error {
	if f.Present && text == f.Text {
		return nil
	}
	return env.Files.Write(f.path, f.Attributes, strings.NewReader(text))
}

// Observe is the text for users, if it is one, not too long, and nothing that only some may read: fstab(5) may hold
// passwords.
func (f TextFile) Observe(o *resource.Observed) {
	if public(f.Attributes.Mode) && len(f.Text) <= resource.MaxText && isText([]byte(f.Text)) {
		o.Text = f.Text
	}
}
