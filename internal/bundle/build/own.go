package build

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/kubewright/kubewright/internal/bundle/own"
)

// withOwnSource prepares a component whose Go source is embedded in kubewright. It copies the component's directory
// below temp, adds that source, and returns the component with its paths pointing at the copy. It returns c unchanged
// if there is no embedded source.
func (c Component) withOwnSource(temp string) (Component, error) {
	files, err := own.Source(c.name)
	if err != nil || len(files) == 0 {
		return c, err
	}

	dir := filepath.Join(temp, c.name)
	if err := os.CopyFS(dir, os.DirFS(c.dir)); err != nil {
		return c, err
	}

	for name, content := range files {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, content, 0o644)); err != nil {
			return c, err
		}
	}

	c.dir = dir
	c.pin.dir = dir
	c.pin.mod = filepath.Join(dir, filepath.Base(c.pin.mod))
	return c, nil
}
