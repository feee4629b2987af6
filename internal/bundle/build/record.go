package build

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle"
)

// A cacheEntry is a build record in the store. It holds the outputs of a build under a key derived from all the inputs,
// and is valid as long as its blobs are intact.
type cacheEntry interface {
	// blobs returns the size in bytes of each output blob, by digest.
	blobs() map[v1.Hash]int64
}

// record is the build record of a component.
type record struct {
	Source    string                   `json:"source"`        // "k8s.io/kubernetes v1.37.1"
	Sum       string                   `json:"sum,omitempty"` // go.sum hash of the source module
	Toolchain string                   `json:"toolchain"`
	Programs  map[string]programRecord `json:"programs"`
	Files     map[string]Layer         `json:"files,omitempty"` // by image name
}

type programRecord struct {
	Layer
	Path string `json:"path"`
}

func (r record) blobs() map[v1.Hash]int64 {
	all := map[v1.Hash]int64{}
	for _, p := range r.Programs {
		all[p.Digest] = p.Size
	}
	for _, l := range r.Files {
		all[l.Digest] = l.Size
	}
	return all
}

// recordFileName returns the file name of a build record. It starts with name so that the file is easy to identify.
func recordFileName(name, key string) string { return name + "-" + key + ".json" }

// loadRecord reads a build record into result and reports whether the record exists and all its blobs are intact.
func loadRecord(store *bundle.Store, name, key string, result cacheEntry) (bool, error) {
	b, err := limited.ReadFile(filepath.Join(store.Builds(), recordFileName(name, key)), limited.Records)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if err := json.Unmarshal(b, result); err != nil {
		return false, nil // a corrupt record causes a rebuild
	}

	for h, size := range result.blobs() {
		if store.Check(h, size) != nil {
			return false, nil
		}
	}
	return true, nil
}

// saveRecord writes a build record.
func saveRecord(store *bundle.Store, name, key string, n cacheEntry) error {
	b, err := json.MarshalIndent(n, "", "  ")
	if err != nil {
		return err
	}
	return store.WriteNote(recordFileName(name, key), b)
}

// layoutVersion is part of every cache key. Increment it when this package produces different output from the same
// inputs.
const layoutVersion = 3

// compressor returns the version of the compression library, because a different version may produce different digests.
func compressor() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, d := range info.Deps {
			if d.Path == "github.com/klauspost/compress" {
				return d.Version
			}
		}
	}
	return ""
}

// key returns the cache key of a component's build: a digest of its recipe, its own sources, its pinned modules and the
// toolchain. The digest covers file names too. The module files always count as go.mod and go.sum, because they are
// renamed when a newer version of the component is added.
func (c Component) key(t toolchain) (string, error) {
	sum := sha256.New()
	fmt.Fprintln(sum, layoutVersion, compressor(), c.name, t.goos, t.goarch, t.version, compileFlags, linkFlags)
	fmt.Fprintf(sum, "%s %s %s\n", c.version.Version, c.version.commit(), c.version.Date.UTC())
	for _, edit := range c.version.Edits {
		fmt.Fprintf(sum, "edit %q %q %q\n", edit.File, edit.Old, edit.New)
	}

	if len(c.Requires.Programs) > 0 { // the C compiler and C libraries affect the result
		fmt.Fprintln(sum, t.cc, libraryVersions(c.Requires.Packages))
	}
	hashFile := func(name, file string) error {
		b, err := limited.ReadFile(file, limited.Records)
		if err != nil {
			return err
		}
		fmt.Fprintf(sum, "%s %d\n", name, len(b))
		sum.Write(b)
		return nil
	}

	sources, err := sources(c.dir)
	if err != nil {
		return "", err
	}

	for _, name := range sources {
		if err := hashFile(name, filepath.Join(c.dir, name)); err != nil {
			return "", err
		}
	}

	err = errors.Join(hashFile("component.yaml", filepath.Join(c.dir, "component.yaml")),
		hashFile("go.mod", c.pin.mod), hashFile("go.sum", c.pin.sum()))
	if err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil))[:16], nil
}

// sources returns the non-test Go files in and below a component's directory.
func sources(dir string) ([]string, error) {
	var list []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			list = append(list, name)
		}
		return err
	})
	return list, err
}

// libraryVersions returns the installed versions of the given packages, which are linked into a binary, according to
// the dpkg database. The result is only used in a cache key, and is "" on systems without dpkg.
func libraryVersions(packages []string) string {
	const status = "/var/lib/dpkg/status"
	f, err := os.Open(status)
	if err != nil {
		return ""
	}
	defer f.Close()

	var versions []string
	currentPackage := ""
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if name, ok := strings.CutPrefix(lines.Text(), "Package: "); ok {
			currentPackage = name
		}
		for _, p := range packages {
			if currentPackage == p && strings.HasPrefix(lines.Text(), "Version: ") {
				versions = append(versions, p+" "+lines.Text())
			}
		}
	}
	return strings.Join(versions, "\n")
}

// sourceSum returns the go.sum hash of the upstream module, or "" for Kubewright's own components.
func (c Component) sourceSum() (string, error) {
	if c.pin.own {
		return "", nil
	}
	file := c.pin.sum()
	b, err := limited.ReadFile(file, limited.Records)
	if err != nil {
		return "", err
	}

	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == c.Module && f[1] == c.pin.version {
			return f[2], nil
		}
	}
	return "", invalid("%s has no checksum for %s %s", file, c.Module, c.pin.version)
}
