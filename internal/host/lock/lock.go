// Package lock implements the lock that allows only one run or timer at a time to change a host.
package lock

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// DefaultPath is on a file system that is cleared at boot. It names the holder, but only flock(2) decides whether the
// lock is held, so a crash cannot leave the host locked.
const DefaultPath = "/run/kubewright/lock"

// Locker is the lock of a host. It is released when the process that holds it exits.
type Locker interface {
	// TryLock acquires the lock, or returns its current holder.
	TryLock(h protocol.Holder) (release func(), busy *protocol.Holder, err error)
}

// File is the lock of the host on which this process runs.
type File struct {
	// Path is the lock file. The default is DefaultPath.
	Path string
}

// TryLock acquires the lock and writes holder to the lock file. If the lock is taken, it does not wait, and returns the
// current holder as busy.
func (l File) TryLock(holder protocol.Holder) (release func(), busy *protocol.Holder, err error) {
	path := cmp.Or(l.Path, DefaultPath)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, nil, err
	}

	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		busy = &protocol.Holder{Who: "an unknown user", From: "an unknown workstation", Since: time.Now(),
			Doing: "starting"}
		content, readErr := limited.ReadAll(f, limited.Settings)
		// If the holder has not written its details yet, this fails and leaves the placeholders above.
		_ = json.Unmarshal(content, busy)
		return nil, busy, errors.Join(readErr, f.Close())
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, errors.Join(err, f.Close()))
	}

	if !sameFile(f, path) {
		// A reset removed the file after it was opened, so this lock is stale. Try again with the new file.
		if err := f.Close(); err != nil {
			return nil, nil, err
		}
		return l.TryLock(holder)
	}
	if err := write(f, holder); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, errors.Join(err, f.Close()))
	}
	return func() { _ = f.Close() }, nil, nil
}

// sameFile reports whether path still refers to the open file f.
func sameFile(f *os.File, path string) bool {
	opened, err := f.Stat()
	atPath, errAtPath := os.Stat(path)
	return err == nil && errAtPath == nil && os.SameFile(opened, atPath)
}

func write(f *os.File, h protocol.Holder) error {
	b, err := json.Marshal(h)
	if err != nil {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	return err
}
