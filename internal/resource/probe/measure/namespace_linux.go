package measure

import (
	"fmt"
	"net"
	"net/netip"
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

// ListenTCP listens in the network namespace at the given path.
func (Local) ListenTCP(namespace string, at netip.AddrPort) (l *net.TCPListener, err error) {
	f, err := os.Open(namespace)
	if err != nil {
		return nil, fmt.Errorf("opening the network namespace: %w", err)
	}
	defer func() { _ = f.Close() }()
	err = runInNamespace(f, func() (err error) {
		l, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at))
		return err
	})
	return l, err
}
