package child

import "syscall"

// attributes gives a child its own process group, and kills the child when this process exits.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
