package build

import (
	"archive/zip"
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
)

// archive is a copy of distro/, embedded so that kubewright can build bundles without a source checkout. It is a zip
// file because go:embed cannot include directories that are separate Go modules. TestArchive checks that it is up to
// date.
//
//go:embed distro.zip
var archive []byte

// source returns the absolute path of the distro directory, which holds the release files and build recipes. If
// customDir is empty, it extracts the copy that is embedded in kubewright to a temporary directory, which cleanup
// removes.
func source(customDir string) (dir string, cleanup func(), err error) {
	if customDir != "" {
		dir, err = filepath.Abs(customDir)
		return dir, func() {}, err
	}

	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return "", nil, fmt.Errorf("reading the built-in distro directory: %w", err)
	}
	if dir, err = os.MkdirTemp("", "kubewright-distro-"); err != nil {
		return "", nil, err
	}

	cleanup = func() { _ = os.RemoveAll(dir) }
	if err := os.CopyFS(dir, files); err != nil {
		cleanup()
		return "", nil, fmt.Errorf("extracting the built-in distro directory: %w", err)
	}
	return dir, cleanup, nil
}
