package peer

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Space describes a file system, in bytes.
type Space struct{ Free, Total int64 }

// DiskSpace returns the space of the file system that holds dir.
func DiskSpace(dir string) (Space, error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return Space{}, fmt.Errorf("checking free disk space in %s: %w", dir, err)
	}
	block := uint64(fs.Bsize)
	return Space{Free: int64(fs.Bavail * block), Total: int64(fs.Blocks * block)}, nil
}

// fits reports whether a cache that holds used bytes may grow by size. It leaves a fifth of the disk alone, because the
// kubelet evicts Pods when less than 15% is free. It takes at most a quarter of the remaining space, because the blobs
// must also be unpacked.
func (s Space) fits(size, used int64) bool { return used+size <= (s.Free+used-s.Total/5)/4 }
