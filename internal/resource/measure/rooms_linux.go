package measure

import (
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"
)

// Rooms returns the disk space of the file systems that contain dirs. It skips missing directories, and lists each file
// system once, under its first directory. A read-only bind mount counts as another file system.
func (Local) Rooms(dirs ...string) ([]Room, error) {
	var list []Room
	type mount struct {
		device   uint64
		readOnly bool
	}

	seen := map[mount]bool{}
	for _, dir := range dirs {
		var s unix.Statfs_t
		var on unix.Stat_t
		if err := unix.Stat(dir, &on); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return list, fmt.Errorf("checking %s: %w", dir, err)
		}
		if err := unix.Statfs(dir, &s); err != nil {
			return list, fmt.Errorf("checking the file system of %s: %w", dir, err)
		}

		m := mount{on.Dev, s.Flags&unix.ST_RDONLY != 0}
		if seen[m] {
			continue
		}
		seen[m] = true
		list = append(list, Room{
			Dir: dir, Size: s.Blocks * uint64(s.Bsize), Free: s.Bavail * uint64(s.Bsize), Files: s.Files,
			FreeFiles: s.Ffree, ReadOnly: m.readOnly,
		})
	}
	return list, nil
}
