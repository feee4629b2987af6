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

	listed := map[mount]bool{}
	for _, dir := range dirs {
		var fsStat unix.Statfs_t
		var dirStat unix.Stat_t
		if err := unix.Stat(dir, &dirStat); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return list, fmt.Errorf("checking %s: %w", dir, err)
		}
		if err := unix.Statfs(dir, &fsStat); err != nil {
			return list, fmt.Errorf("checking the file system of %s: %w", dir, err)
		}

		m := mount{device: dirStat.Dev, readOnly: fsStat.Flags&unix.ST_RDONLY != 0}
		if listed[m] {
			continue
		}
		listed[m] = true
		list = append(list, Room{
			Dir: dir, Size: fsStat.Blocks * uint64(fsStat.Bsize), Free: fsStat.Bavail * uint64(fsStat.Bsize),
			Files: fsStat.Files, FreeFiles: fsStat.Ffree, ReadOnly: m.readOnly,
		})
	}
	return list, nil
}
