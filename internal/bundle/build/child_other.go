//go:build !linux

package build

import "syscall"

// childAttributes gives a child its own process group. Only Linux can also kill the child when this process exits.
func childAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
