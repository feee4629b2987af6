//go:build !linux

package backup

import "syscall"

// childAttributes is never called, because only hosts start children. The workstation needs the rest of the package to
// read backups.
func childAttributes() *syscall.SysProcAttr { return nil }
