package repository

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/zip"
)

// TestModuleIsInstallable checks the rules that "go install PACKAGE@VERSION" adds to those of a build in a checkout.
func TestModuleIsInstallable(t *testing.T) {
	mod, err := modfile.Parse("go.mod", readFile(t, "go.mod"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(mod.Replace)+len(mod.Exclude) > 0 {
		t.Error("go.mod has a replace or exclude directive, which go install rejects")
	}
	var files []zip.File
	for _, name := range trackedFiles(t) {
		files = append(files, moduleFile(name))
	}

	if _, err := zip.CheckFiles(files); err != nil {
		t.Errorf("the repository is not a valid module: %v", err)
	}
}

// moduleFile is a path in the repository.
type moduleFile string

func (f moduleFile) Path() string                 { return string(f) }
func (f moduleFile) Lstat() (fs.FileInfo, error)  { return os.Lstat(filepath.Join(root, string(f))) }
func (f moduleFile) Open() (io.ReadCloser, error) { return os.Open(filepath.Join(root, string(f))) }
