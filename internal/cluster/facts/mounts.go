package facts

import (
	"slices"
	"strings"
)

// Mounts describes the file systems that a host is configured to mount.
type Mounts struct {
	// Declared lists the mounts in /etc/fstab and in mount units, sorted by mount point. It excludes the root file
	// system.
	Declared []DeclaredMount `json:"declared,omitempty"`
	// Links maps a directory to the targets of symbolic links that redirect the directory or a part of it.
	Links map[string][]string `json:"links,omitempty"`
}

// DeclaredMount is a file system that a host is configured to mount.
type DeclaredMount struct {
	// Point is the mount point, with symbolic links resolved.
	Point string `json:"point"`
	// File declares the mount: Fstab, or the file of a mount unit.
	File string `json:"file"`
	// Unit is the systemd unit that is active while the mount point is safe to use: a mount or an automount unit.
	Unit string `json:"unit"`
	// BindSource is the source directory of a bind mount in Fstab. It is empty for other mounts.
	BindSource string `json:"bindSource,omitempty"`
	// Mounted is also true for an automount that has not been triggered, because an access then mounts the file system
	// or fails.
	Mounted bool `json:"mounted,omitempty"`
}

// Fstab is the table of file systems, as in fstab(5).
const Fstab = "/etc/fstab"

// Automount reports whether the file system is mounted on access.
func (m DeclaredMount) Automount() bool { return strings.HasSuffix(m.Unit, ".automount") }

// Paths returns a directory and the paths that symbolic links redirect it to.
func (all Mounts) Paths(dir string) []string { return append([]string{dir}, all.Links[dir]...) }

// For returns the declared mounts that hold a directory or a part of it, in the order in which to mount them.
func (all Mounts) For(dir string) []DeclaredMount {
	var list []DeclaredMount
	visited := map[string]bool{}
	// visit adds the mounts that contain path and, if withSubmounts is true, those below path.
	var visit func(path string, withSubmounts bool)
	visit = func(path string, withSubmounts bool) {
		for _, m := range all.Declared {
			holdsPath := Within(path, m.Point) || (withSubmounts && Within(m.Point, path))
			if visited[m.Point] || !holdsPath {
				continue
			}
			visited[m.Point] = true
			if m.BindSource != "" { // the source of a bind mount must be mounted first
				visit(m.BindSource, false)
			}
			list = append(list, m)
		}
	}

	for _, path := range all.Paths(dir) {
		visit(path, true)
	}
	return list
}

// Missing returns the mounts of a directory that are not mounted. If there are any, the content of the directory is
// unknown, however empty it looks.
func (all Mounts) Missing(dir string) []DeclaredMount {
	return slices.DeleteFunc(all.For(dir), func(m DeclaredMount) bool { return m.Mounted })
}

// Unmounted reports whether a mount of a directory is missing.
func (all Mounts) Unmounted(dir string) bool { return len(all.Missing(dir)) > 0 }

// Within reports whether path is dir or is inside it. Both must be clean and absolute.
func Within(path, dir string) bool {
	return dir == "/" || path == dir || strings.HasPrefix(path, dir+"/")
}
