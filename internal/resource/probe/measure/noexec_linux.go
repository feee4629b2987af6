package measure

import (
	"path"

	"golang.org/x/sys/unix"
)

// NoExec reports whether a directory, which need not exist yet, is on a file system that is mounted noexec.
func (Local) NoExec(dir string) bool {
	var s unix.Statfs_t
	for unix.Statfs(dir, &s) != nil && dir != path.Dir(dir) {
		dir = path.Dir(dir)
	}
	return s.Flags&unix.ST_NOEXEC != 0
}
