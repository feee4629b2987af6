package build

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
)

// relink has programs of a host image name the image's loader and libraries, as hosts have them below Home.
func (r HostImageRecipe) relink(ctx context.Context, t toolchain, dir string, entries map[string]entry) error {
	s, err := selectFiles(entries, r.Relinked)
	if err != nil {
		return err
	}
	loader, file := path.Join(r.Home, s.loader), filepath.Join(dir, "relinked")
	for _, program := range r.Relinked {
		e := entries[program]
		if err := os.WriteFile(file, e.content, 0o600); err != nil {
			return err
		}
		// Unlike RUNPATH, RPATH also holds for the libraries of libraries.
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
