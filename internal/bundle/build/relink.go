package build

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
)

// relink patches the Relinked binaries to use the image's own loader and libraries, at their paths below Home on a
// host. It replaces their content in entries, and uses dir for a temporary file.
func (r HostImageRecipe) relink(ctx context.Context, t toolchain, dir string, entries map[string]entry) error {
	s, err := selectFiles(entries, r.Relinked)
	if err != nil {
		return err
	}
	loader := path.Join(r.Home, s.loader)
	file := filepath.Join(dir, "relinked")
	for _, program := range r.Relinked {
		e := entries[program]
		if err := os.WriteFile(file, e.content, 0o600); err != nil {
			return err
		}

		// Unlike RUNPATH, RPATH also applies to indirect dependencies.
		if _, err := t.output(ctx, dir, "patchelf", "--set-interpreter", loader,
			"--force-rpath", "--set-rpath", path.Dir(loader), file); err != nil {
			return fmt.Errorf("%s: %w", program, err)
		}
		if e.content, err = os.ReadFile(file); err != nil {
			return err
		}
		entries[program] = e
	}
	return nil
}
