package measure

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// runInNamespace calls do in the network namespace that the open file refers to. Sockets that do creates stay in that
// namespace, whichever goroutine uses them later. A nil file selects the process's own namespace.
func runInNamespace(namespace *os.File, do func() error) error {
	if namespace == nil {
		return do()
	}
	done := make(chan error, 1)
	go func() {
		// The thread is never unlocked, so it exits with this goroutine and no other code runs in the namespace by
		// accident.
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			// The main thread never exits, and /proc/self/net shows its namespace. Keep it locked, which forces the
			// recursive call onto another thread.
			done <- runInNamespace(namespace, do)
			runtime.UnlockOSThread()
			return
		}
		if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
			done <- fmt.Errorf("entering network namespace %s: %w", namespace.Name(), err)
			return
		}
		done <- do()
	}()
	return <-done
}
