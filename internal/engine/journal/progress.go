package journal

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// markInProgress locks a new journal until it is closed or the process ends. On a file system without locks, the run
// looks unfinished instead of in progress.
func markInProgress(journal *os.File) { _ = unix.Flock(int(journal.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

// InProgress reports whether a run is still writing its journal, which distinguishes it from a run that was killed. It
// never delays the run.
func InProgress(dir, id string) bool {
	f, err := os.Open(filepath.Join(dir, id+".jsonl"))
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()

	// The test below takes the lock for a moment, so it must not precede the run's own attempt.
	if info, err := f.Stat(); err != nil || info.Size() == 0 {
		return false
	}
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}
