package bundle

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/docker/go-units"
)

// Place is a directory that a command writes to. What describes it, and Elsewhere names the flag or variable that moves
// it.
type Place struct{ What, Dir, Elsewhere string }

// ExplainDiskFull extends a "disk full" error with the free space in each place and advice on how to continue. Other
// errors are returned unchanged. needs is a sentence that states how much space the command requires.
func ExplainDiskFull(err error, needs string, places ...Place) error {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	var details strings.Builder
	for _, p := range places {
		if free, ok := freeBytes(p.Dir); ok {
			fmt.Fprintf(&details, "\n  %s (%s): %s free; change the location with %s", p.What, p.Dir, units.BytesSize(float64(free)),
				p.Elsewhere)
		}
	}

	return fmt.Errorf(
		"not enough disk space: %w\n%s%s\nFree up disk space and rerun the command, which resumes where it "+
			"stopped. \"kubewright bundle prune\" may help",
		err, needs, details.String())
}

// freeBytes returns the free space on the file system that contains dir, or its nearest existing parent.
func freeBytes(dir string) (uint64, bool) {
	for {
		var st syscall.Statfs_t
		if err := syscall.Statfs(dir, &st); err == nil {
			return st.Bavail * uint64(st.Bsize), true
		}
		if dir == filepath.Dir(dir) {
			return 0, false
		}
		dir = filepath.Dir(dir)
	}
}
