package helm

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// memoryFile returns a path at which child processes can read content. The file exists only in memory, until it is
// released or this process exits.
func memoryFile(content []byte) (path string, release func(), err error) {
	fd, err := unix.MemfdCreate("helm-input", unix.MFD_CLOEXEC)
	if err != nil {
		return "", nil, fmt.Errorf("creating a file in memory: %w", err)
	}
	f := os.NewFile(uintptr(fd), "helm-input")
	if _, err := f.Write(content); err != nil {
		return "", nil, fmt.Errorf("writing a file in memory: %w", errors.Join(err, f.Close()))
	}
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd), func() { _ = f.Close() }, nil
}
