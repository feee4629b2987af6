package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/kubewright/kubewright/internal/base/child"
)

// programDir is the directory in which bundle binaries are installed on hosts.
const programDir = "/usr/local/bin"

const (
	// niceness gives test processes a lower priority than the processes that serve the cluster.
	niceness = 10
	// stopTimeout is how long a process may take to exit after SIGTERM before it is killed.
	stopTimeout = 20 * time.Second
)

// command prepares a host binary to run with child.Start or child.Run. It also returns the buffer that collects the
// output.
func command(ctx context.Context, dir, name string, args ...string) (*exec.Cmd, *outputTail) {
	output := &outputTail{}
	c := exec.CommandContext(ctx, filepath.Join(programDir, name), args...)
	c.Dir = dir
	c.Stdout = output
	c.Stderr = output
	c.Env = []string{"PATH=" + programDir + ":/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + dir}
	return c, output
}

// runProgram runs a host binary and waits for it to exit.
func runProgram(ctx context.Context, dir, name string, args ...string) error {
	c, output := command(ctx, dir, name, args...)
	if err := child.Run(c); err != nil {
		return output.explain(name, err)
	}
	return nil
}

// program is a running child process.
type program struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when the process has exited
}

// start starts a server process of the temporary cluster in the background, at a low priority. The server is meant to
// run until Close, so any exit is sent to p.exited as an error.
func (p *Opened) start(name string, args ...string) error {
	cmd, output := command(context.Background(), p.dir, name, args...)
	exited, err := child.Start(cmd)
	if err != nil {
		return output.explain(name, err)
	}

	_ = syscall.Setpriority(syscall.PRIO_PGRP, cmd.Process.Pid, niceness) // best effort
	running := &program{cmd: cmd, done: make(chan struct{})}
	p.processes = append(p.processes, running)
	go func() {
		defer close(running.done)
		err := <-exited
		if err == nil {
			err = errors.New("exited unexpectedly")
		}
		p.exited <- output.explain(name, err)
	}()
	return nil
}

// stop terminates the process and waits for it to exit.
func (p *program) stop() {
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	timer := time.AfterFunc(stopTimeout, func() { _ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) })
	defer timer.Stop()
	<-p.done
}

// outputTail is a writer that keeps only the end of a process's output.
type outputTail struct {
	mu   sync.Mutex
	text []byte
}

const (
	tailBytes  = 16 << 10 // bytes
	linesShown = 3
)

func (w *outputTail) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text = append(w.text, b...)
	if over := len(w.text) - tailBytes; over > 0 {
		w.text = append(w.text[:0], w.text[over:]...)
	}
	return len(b), nil
}

// explain returns the error for a process that failed. A binary that cannot be run, or that another process kills, says
// nothing about the backup.
func (w *outputTail) explain(name string, err error) error {
	if cannotRun(err) {
		return inconclusiveError{fmt.Errorf("%s is missing on this host or cannot be run (%w); \"kubewright plan\" "+
			"shows how to install it", name, err)}
	}
	if wasKilled(err) {
		return inconclusiveError{fmt.Errorf("the temporary %s was stopped (%w); check that the host has free memory, "+
			"and try again", name, err)}
	}
	return fmt.Errorf("%s failed (%w): %s", name, err, w.last())
}

// cannotRun reports whether a binary failed to start, either directly or from a pulled bundle's wrapper script.
func cannotRun(err error) bool {
	const notExecutable, notFound = 126, 127 // exit codes of a POSIX shell
	if exit, ran := errors.AsType[*exec.ExitError](err); ran {
		return exit.ExitCode() == notExecutable || exit.ExitCode() == notFound
	}
	_, failed := errors.AsType[*fs.PathError](err)
	return failed
}

// wasKilled reports whether a process ended on a signal from outside, such as that of the out-of-memory killer.
func wasKilled(err error) bool {
	exit, ran := errors.AsType[*exec.ExitError](err)
	if !ran {
		return false
	}
	status, _ := exit.Sys().(syscall.WaitStatus)
	return status.Signaled() && (status.Signal() == syscall.SIGKILL || status.Signal() == syscall.SIGTERM)
}

// last returns the last lines of the output, joined into one line.
func (w *outputTail) last() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	lines := strings.Split(string(bytes.TrimSpace(w.text)), "\n")
	return strings.Join(lines[max(0, len(lines)-linesShown):], " | ")
}
