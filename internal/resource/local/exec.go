package local

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// programDirs are the directories that are searched for binaries. The PATH of an SSH session may lack root's
// directories.
var programDirs = append(strings.Split(facts.SystemPath, ":"), facts.ToolsDir)

// outputCloseTimeout limits the wait for other processes to close the output of a killed program.
const outputCloseTimeout = 2 * time.Second

// Exec runs programs on the local host.
type Exec struct{}

// Run runs a program in its own process group, and kills the whole group when ctx is done. A non-zero exit code
// is returned in the Output, not as an error.
func (Exec) Run(ctx context.Context, c resource.Command) (resource.Output, error) {
	program, err := lookUp(c.Name)
	if err != nil {
		return resource.Output{}, err
	}

	cmd := exec.CommandContext(ctx, program, c.Args...)
	// Use a fixed PATH and locale: an SSH session's PATH may lack root's directories, and callers parse the output.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "PATH=") || strings.HasPrefix(v, "LC_") || strings.HasPrefix(v, "LANG")
	})
	cmd.Env = append(cmd.Env, "PATH="+strings.Join(programDirs, ":"), "LC_ALL=C")
	cmd.Env = append(cmd.Env, c.Env...)
	cmd.Stdin = c.Stdin
	var stdout, stderr bytes.Buffer
	cmd.Stdout = cmp.Or[io.Writer](c.Stdout, &stdout)
	cmd.Stderr = cmp.Or[io.Writer](c.Stderr, &stderr)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// A negative PID selects the whole process group.
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = outputCloseTimeout
	err = cmd.Run()

	o := resource.Output{Stdout: stdout.String(), Stderr: stderr.String()}
	if ctx.Err() != nil {
		return o, fmt.Errorf("running %s: %w", c.Name, ctx.Err())
	}
	if exitErr, ok := errors.AsType[*exec.ExitError](err); ok {
		// For a program killed by a signal, use the exit code that shells report.
		if s, ok := exitErr.Sys().(syscall.WaitStatus); ok && s.Signaled() {
			o.Code = 128 + int(s.Signal())
		} else {
			o.Code = exitErr.ExitCode()
		}
		return o, nil
	}
	if err != nil {
		return o, fmt.Errorf("running %s: %w", c.Name, err)
	}
	return o, nil
}

func lookUp(name string) (string, error) {
	if strings.Contains(name, "/") {
		return name, nil
	}
	for _, dir := range programDirs {
		program := filepath.Join(dir, name)
		if fi, err := os.Stat(program); err == nil && fi.Mode().IsRegular() && fi.Mode().Perm()&0o111 != 0 {
			return program, nil
		}
	}
	return "", fmt.Errorf("the binary %s was not found on this host: %w", name, fs.ErrNotExist)
}
