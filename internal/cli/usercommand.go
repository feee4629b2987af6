package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

// withKubeconfigFile writes a kubeconfig into a private directory, and removes the directory when use returns.
func withKubeconfigFile(content []byte, use func(path string) error) error {
	dir, err := os.MkdirTemp("", "kubewright-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, "kubeconfig")
	if err := writePrivate(path, content); err != nil {
		return err
	}
	return use(path)
}

// passExitCode converts the error of a user's command into one that exits with the code that a shell would report.
func passExitCode(err error) error {
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok {
		return err
	}
	if s, ok := exit.Sys().(syscall.WaitStatus); ok && s.Signaled() {
		return cmdline.ExitError{Code: 128 + int(s.Signal())}
	}
	return cmdline.ExitError{Code: exit.ExitCode()}
}
