package measure

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// The write pattern of etcd's write-ahead log, as in the fio benchmark in etcd's documentation ("How to benchmark disk
// performance with fio", op-guide of v3.6: --bs=2300 --size=22m --fdatasync=1).
const (
	syncedSize     = 2300
	maxSyncedBytes = 22 << 20
)

// Sync measures the latency of synced writes in a directory. It stops after limit or after 22 MiB. The test file is
// unlinked, so nothing remains even after a crash.
func (Local) Sync(ctx context.Context, dir string, limit time.Duration) (Syncs, error) {
	// The directory may not exist yet, so use its nearest existing ancestor.
	for {
		_, err := os.Stat(dir)
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return Syncs{}, err
		}
		dir = filepath.Dir(dir)
	}

	var fsStat unix.Statfs_t
	if err := unix.Statfs(dir, &fsStat); err != nil {
		return Syncs{}, fmt.Errorf("checking the file system of %s: %w", dir, err)
	}
	result := Syncs{Dir: dir, Size: fsStat.Blocks * uint64(fsStat.Bsize)}
	f, err := createUnlinked(dir)
	if err != nil {
		return result, err
	}
	defer func() { _ = f.Close() }()

	piece := make([]byte, syncedSize)
	for i := range piece {
		piece[i] = byte(i * 7) // not zeros, which a disk could skip
	}

	var latencies []time.Duration
	end := time.Now().Add(limit)
	for time.Now().Before(end) && len(latencies)*syncedSize < maxSyncedBytes {
		if err := ctx.Err(); err != nil {
			return result, err
		}
		if _, err := f.Write(piece); err != nil {
			return result, fmt.Errorf("writing in %s: %w", dir, err)
		}
		start := time.Now()
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			return result, fmt.Errorf("syncing a file in %s: %w", dir, err)
		}
		latencies = append(latencies, time.Since(start))
	}
	return withPercentiles(result, latencies), nil
}

// createUnlinked creates a file in dir that has no directory entry.
func createUnlinked(dir string) (*os.File, error) {
	fd, err := unix.Open(dir, unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if err == nil {
		return os.NewFile(uintptr(fd), dir), nil
	}
	f, err := os.CreateTemp(dir, ".kubewright-sync-") // for file systems without O_TMPFILE
	if err != nil {
		return nil, err
	}
	return f, os.Remove(f.Name())
}

func withPercentiles(s Syncs, took []time.Duration) Syncs {
	s.Count = len(took)
	if s.Count == 0 {
		return s
	}
	slices.Sort(took)
	s.P50 = took[(s.Count-1)/2]
	s.P99 = took[(s.Count-1)*99/100]
	s.Most = took[s.Count-1]
	return s
}
