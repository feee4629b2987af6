package measure

import (
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"
)

// Room describes the disk space of a file system.
type Room struct {
	// Dir is the requested directory.
	Dir string `json:"dir"`
	// Size and Free are in bytes. Free is the space available to non-root users.
	Size uint64 `json:"size"`
	Free uint64 `json:"free"`
	// Files is the number of inodes, or 0 if there is no limit. FreeFiles is the number of free inodes.
	Files     uint64 `json:"files,omitempty"`
	FreeFiles uint64 `json:"freeFiles,omitempty"`
	// ReadOnly is true if the file system is mounted read-only.
	ReadOnly bool `json:"readOnly,omitempty"`
}

// Rooms returns the disk space of the file systems that contain dirs. It skips missing directories, and lists each file
// system once, under its first directory.
func Rooms(dirs ...string) ([]Room, error) {
	var list []Room
	seen := map[uint64]bool{}
	for _, dir := range dirs {
		var s unix.Statfs_t
		var on unix.Stat_t
		if err := unix.Stat(dir, &on); errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return list, fmt.Errorf("checking %s: %w", dir, err)
		}
		if seen[on.Dev] {
			continue
		}
		seen[on.Dev] = true
		if err := unix.Statfs(dir, &s); err != nil {
			return list, fmt.Errorf("checking the file system of %s: %w", dir, err)
		}
		list = append(list, Room{
			Dir: dir, Size: s.Blocks * uint64(s.Bsize), Free: s.Bavail * uint64(s.Bsize), Files: s.Files,
			FreeFiles: s.Ffree, ReadOnly: s.Flags&unix.ST_RDONLY != 0,
		})
	}
	return list, nil
}
