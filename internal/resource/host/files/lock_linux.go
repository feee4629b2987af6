package files

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"
)

// lockRetry is the pause between attempts to take a lock. A blocking flock(2) could not be canceled.
const lockRetry = 20 * time.Millisecond

// Lock waits for an exclusive flock(2) on a file. It creates the file and its parent directories if necessary.
func (l Local) Lock(ctx context.Context, name string) (unlock func(), err error) {
	if err := l.mkdirAll(path.Dir(name)); err != nil {
		return nil, err
	}
	f, err := l.tree.OpenFile(l.treePath(name), os.O_RDONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = f.Close() } // closing the file releases the lock
	retry := time.NewTicker(lockRetry)
	defer retry.Stop()

	// A blocking flock could not be canceled through ctx, so poll instead.
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if errors.Is(err, unix.EWOULDBLOCK) {
			select {
			case <-retry.C:
				continue
			case <-ctx.Done():
				err = fmt.Errorf("another process holds the lock: %w", ctx.Err())
			}
		}
		if err != nil {
			unlock()
			return nil, fmt.Errorf("locking %s: %w", name, err)
		}
		return unlock, nil
	}
}
