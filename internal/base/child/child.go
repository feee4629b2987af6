// Package child starts processes that do not outlive this one. It imports only the standard library.
package child

import (
	"os/exec"
	"runtime"
)

// Start starts a command in its own process group, and returns a channel for the result of its Wait. On Linux, the
// command is killed when this process exits. Start replaces cmd.SysProcAttr.
func Start(cmd *exec.Cmd) (<-chan error, error) {
	cmd.SysProcAttr = attributes()
	started := make(chan error)
	exited := make(chan error, 1)
	go func() {
		// The kernel kills the child when the thread that started it ends, and Go ends threads that have entered
		// another network namespace. So each child keeps its own thread until it exits.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		err := cmd.Start()
		started <- err
		if err == nil {
			exited <- cmd.Wait()
		}
	}()
	return exited, <-started
}

// Run is like Start, and waits for the command to exit.
func Run(cmd *exec.Cmd) error {
	exited, err := Start(cmd)
	if err != nil {
		return err
	}
	return <-exited
}
