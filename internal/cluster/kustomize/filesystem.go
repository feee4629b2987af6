package kustomize

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"

	"sigs.k8s.io/kustomize/kyaml/filesys"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

// fileSystem checks the user's files as the library reads them. The library calls CleanedAbs for a path, and then
// ReadFile for the result. All other methods go to an empty file system in memory.
type fileSystem struct {
	filesys.FileSystem
	sources *application.Sources
	// requested maps each result of CleanedAbs to its latest argument. They differ for a symbolic link.
	requested map[string]string
	// uses holds the paths that the checked files refer to.
	uses          map[string]use
	changesSchema bool
	// err is the first failure. The library ignores or rewords the errors that it receives.
	err error
}

// use describes how kustomizations use a path.
type use struct {
	// quotable is false if the path may be a malformed inline patch, which can hold secrets.
	quotable bool
	isYAML   bool
	// pluginRoot is set if the file configures generators or transformers. Their paths are relative to it.
	pluginRoot string
}

func newFileSystem(sources *application.Sources) *fileSystem {
	return &fileSystem{FileSystem: filesys.MakeFsInMemory(), sources: sources, requested: map[string]string{},
		uses: map[string]use{}}
}

func (f *fileSystem) fail(err error) { f.err = cmp.Or(f.err, err) }

// CleanedAbs resolves symbolic links, and returns the directory and the file name, which is empty for a directory.
func (f *fileSystem) CleanedAbs(path string) (filesys.ConfirmedDir, string, error) {
	path = filepath.Clean(path)
	dir, name, err := filesys.MakeFsOnDisk().CleanedAbs(path)
	switch u := f.uses[path]; {
	case u.quotable && errors.Is(err, fs.ErrNotExist):
		f.fail(f.sources.Errorf(path, "no such file or directory; create it, or remove it from the kustomization"))
	case err != nil:
	case name == "" && u.pluginRoot != "": // its patches could add a URL to a configuration after the check
		f.fail(f.sources.Errorf(path, "generators, transformers and validators cannot be directories; list the files"))
	default:
		f.requested[dir.Join(name)] = path
	}
	return dir, name, cmp.Or(f.err, err)
}

// ReadFile returns the content of a file to Kustomize's library, after checking its YAML and the paths that it refers
// to. Once any check has failed, every call returns that first error.
func (f *fileSystem) ReadFile(resolved string) ([]byte, error) {
	// f.uses records how kustomizations use each file. Its keys are the paths before symbolic links are resolved.
	path := cmp.Or(f.requested[resolved], resolved)
	content, err := f.sources.Read(path)
	usage := f.uses[path]
	if err == nil && (usage.isYAML || application.IsKustomization(path)) {
		text := v1alpha1.Text(content) // converts UTF-16 to UTF-8
		content = []byte(text)
		err = f.sources.CheckYAML(path, text, false /* embedded */)
	}

	// These two checks record their failures in f.err.
	if err == nil && application.IsKustomization(path) {
		referrer{fileSystem: f, path: path, root: filepath.Dir(path)}.checkKustomization(content)
	}
	if err == nil && usage.pluginRoot != "" { // the file configures generators or transformers
		referrer{fileSystem: f, path: path, root: usage.pluginRoot}.checkPlugins(content)
	}

	f.fail(err)
	if f.err != nil {
		return nil, f.err
	}
	return content, nil
}
