package build

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle"
)

// File describes a file in an image that is neither compiled nor taken from a package. At most one of Upstream, Link
// and Content is set.
type File struct {
	Path     string `json:"path"`     // relative to the root directory
	Upstream string `json:"upstream"` // file or directory to copy from the upstream module
	Link     string `json:"link"`     // symlink target
	Content  string `json:"content"`  // literal content, which may be empty
	Edits    []Edit `json:"edits"`    // applied in order to the upstream file
	// Executable must be set explicitly, because Go modules do not preserve file modes.
	Executable bool `json:"executable"`
	Owner      int  `json:"owner"` // user ID
}

// Edit replaces every occurrence of Old with New. The build fails if Old does not occur.
type Edit struct {
	Old string `json:"old"`
	New string `json:"new"`
}

// apply returns the edited content of the named upstream file.
func (e Edit) apply(name string, content []byte) ([]byte, error) {
	if e.Old == "" || !bytes.Contains(content, []byte(e.Old)) {
		return nil, fmt.Errorf("upstream file %s does not contain %q", name, e.Old)
	}
	return bytes.ReplaceAll(content, []byte(e.Old), []byte(e.New)), nil
}

func (f File) check() error {
	switch {
	case !fs.ValidPath(f.Path) || f.Path == ".":
		return errors.New("expected a path relative to the root directory")
	case f.Upstream != "" && f.Link+f.Content != "", f.Link != "" && f.Content != "":
		return errors.New("expected only one of upstream, link and content")
	case f.Upstream == "" && len(f.Edits) > 0:
		return errors.New("\"edits\" requires \"upstream\"")
	}
	return nil
}

// fileLayers stores the Files of each image as a layer and returns the layers by image name.
func (c Component) fileLayers(store *bundle.Store, upstream fs.FS) (map[string]Layer, error) {
	layers := map[string]Layer{}
	for _, recipe := range c.Images {
		if len(recipe.Files) == 0 {
			continue
		}
		entries := map[string]entry{}
		for _, f := range recipe.Files {
			if err := f.addTo(entries, upstream); err != nil {
				return nil, invalid("image %s: %s: %w; update component.yaml for this version", recipe.Name, f.Path,
					err)
			}
		}

		var err error
		if layers[recipe.Name], err = putLayer(store, entries); err != nil {
			return nil, err
		}
	}
	return layers, nil
}

// addTo adds f to the entries of a layer, at f.Path. If f.Upstream is set, the content comes from that path in the
// upstream module, with f.Edits applied. If that path is a directory, each file in it is added below f.Path.
func (f File) addTo(entries map[string]entry, upstream fs.FS) error {
	e := entry{mode: 0o644, owner: f.Owner, link: f.Link, content: []byte(f.Content)}
	if f.Executable {
		e.mode = 0o755
	}
	if f.Upstream == "" {
		entries[f.Path] = e
		return nil
	}

	return fs.WalkDir(upstream, f.Upstream, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if e.content, err = fs.ReadFile(upstream, name); err != nil {
			return err
		}

		for _, edit := range f.Edits {
			if e.content, err = edit.apply(name, e.content); err != nil {
				return err
			}
		}
		entries[f.Path+strings.TrimPrefix(name, f.Upstream)] = e
		return nil
	})
}
