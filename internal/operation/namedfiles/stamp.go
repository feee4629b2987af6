package namedfiles

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// maxStamped limits the number of files that Stamp examines in each named directory. It also ends a loop of links.
const maxStamped = 10000

// Stamp returns a value that changes when a file that the cluster file refers to is edited, added or removed. It reads
// no content. Relative paths are resolved against dir, the directory of the cluster file.
func Stamp(spec *v1alpha1.Cluster, dir string) string {
	sum := sha256.New()
	for _, named := range All(spec) {
		path := cluster.Resolve(dir, named.Path)
		toClusterFile, err := filepath.Rel(path, dir)
		s := stamper{sum: sum, onlyYAML: err == nil && filepath.IsLocal(toClusterFile)}
		s.add(path)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// stamper adds the files below one named path to a checksum.
type stamper struct {
	sum hash.Hash
	// onlyYAML is set for a directory that also holds the cluster file, where users keep their logs and reports.
	onlyYAML bool
	examined int
}

// add skips what it cannot read, which changes the stamp as a removal does.
func (s *stamper) add(path string) {
	s.examined++
	info, err := os.Stat(path)
	if err != nil {
		return
	}
	if !info.IsDir() {
		if !s.onlyYAML || IsYAML(path) {
			fmt.Fprintln(s.sum, path, info.Size(), info.Mode(), info.ModTime().UnixNano())
		}
		return
	}

	entries, _ := os.ReadDir(path)
	for _, entry := range entries {
		// Hidden files belong to editors and to Git.
		if !strings.HasPrefix(entry.Name(), ".") && s.examined < maxStamped {
			s.add(filepath.Join(path, entry.Name()))
		}
	}
}

// IsYAML reports whether a file has the extension of a YAML file.
func IsYAML(path string) bool {
	return slices.Contains([]string{".yaml", ".yml"}, strings.ToLower(filepath.Ext(path)))
}
