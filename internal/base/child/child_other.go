//go:build !linux

package child

import "syscall"

// attributes gives a child its own process group. Only Linux can also kill the child when this process exits.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
