package build

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// SourceEdit is an edit of one file in a component's upstream module.
type SourceEdit struct {
	File string `json:"file"` // relative to the root of the module
	Edit
}

// withEditedSource returns the component with its pin pointing at an edited copy of upstream, the directory of the
// upstream module. The copy is below the work directory. It returns c unchanged if it has no edits.
//
// An overlay cannot do this, because the go command refuses to replace files in its module cache.
func (c Component) withEditedSource(upstream, work string) (Component, error) {
	edits := slices.Concat(c.Edits, c.version.Edits)
	if len(edits) == 0 {
		return c, nil
	}

	// The path of the replacement is relative, because the binary records it.
	const replacement = "./upstream"
	dir := filepath.Join(work, "edited-source")
	if err := os.CopyFS(dir, os.DirFS(c.pin.dir)); err != nil {
		return c, err
	}
	if err := os.CopyFS(filepath.Join(dir, replacement), os.DirFS(upstream)); err != nil {
		return c, err
	}
	for _, edit := range edits {
		if err := edit.applyIn(filepath.Join(dir, replacement)); err != nil {
			return c, invalid("%w; update the edits in component.yaml or in the release file", err)
		}
	}

	// The module files of a newer patch are not in the component's directory, so write both.
	edited := c
	edited.pin.dir = dir
	edited.pin.mod = filepath.Join(dir, "go.mod")
	mod, err := limited.ReadFile(c.pin.mod, limited.Settings)
	if err != nil {
		return c, err
	}
	sums, err := limited.ReadFile(c.pin.sum(), limited.Records)
	if err != nil {
		return c, err
	}

	mod = append(mod, "\nreplace "+c.Module+" => "+replacement+"\n"...)
	if err := os.WriteFile(edited.pin.mod, mod, 0o600); err != nil {
		return c, err
	}
	return edited, os.WriteFile(edited.pin.sum(), sums, 0o600)
}

// applyIn edits the file in a copy of the module. It fails for a path outside that directory.
func (e SourceEdit) applyIn(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()

	content, err := root.ReadFile(e.File)
	if err != nil {
		return err
	}
	if content, err = e.apply(e.File, content); err != nil {
		return err
	}
	return root.WriteFile(e.File, content, 0o600)
}
