package repository

import (
	"bytes"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

const module = "github.com/kubewright/kubewright/"

// sourceFile is a Go file of the main module.
type sourceFile struct {
	// dir is the file's package, and imports are the module's packages that it imports, such as "internal/cli".
	dir     string
	imports []string
	isTest  bool
	lines   int
}

// sourceFiles returns the Go files of the main module. Unlike "go list", it includes those for every operating system
// and build tag.
func sourceFiles(t *testing.T) []sourceFile {
	t.Helper()
	var files []sourceFile
	tree := os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir():
			_, noModule := fs.Stat(tree, name+"/go.mod")
			if noModule == nil || entry.Name() == "testdata" || entry.Name()[0] == '.' {
				return fs.SkipDir
			}
		case path.Ext(name) == ".go":
			files = append(files, parseSourceFile(t, name))
		}
		return nil
	})
	if err != nil || len(files) < 100 {
		t.Fatalf("found %d Go files: %v", len(files), err)
	}
	return files
}

func parseSourceFile(t *testing.T, name string) sourceFile {
	t.Helper()
	content := readFile(t, name)
	syntax, err := parser.ParseFile(token.NewFileSet(), name, content, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}

	file := sourceFile{
		dir:    path.Dir(name),
		isTest: strings.HasSuffix(name, "_test.go"),
		lines:  bytes.Count(content, []byte("\n")),
	}

	for _, spec := range syntax.Imports {
		if dir, ok := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module); ok {
			file.imports = append(file.imports, dir)
		}
	}
	return file
}
