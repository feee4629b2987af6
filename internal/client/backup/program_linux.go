package backup

import "syscall"

// childAttributes gives a child its own process group, and kills the child when this process exits. Start the
// child with startChild.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
