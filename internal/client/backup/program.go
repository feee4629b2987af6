package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/kubewright/kubewright/internal/base/child"
	"github.com/kubewright/kubewright/internal/base/limited"
)

// programDir is the directory in which bundle binaries are installed on hosts.
const programDir = "/usr/local/bin"

// niceness gives test processes a lower priority than the processes that serve the cluster.
const niceness = 10

// gate is a shell script that runs its arguments once it has read a line. Until then, the process can be confined
// without a race. It also makes the process the first victim of the kernel's out-of-memory killer.
const gate = `read -r _ && echo 1000 >/proc/self/oom_score_adj && exec "$@" </dev/null || exit 126`

// program is a running child process.
type program struct {
	cmd    *exec.Cmd
	done   chan struct{} // closed when the process has exited
	output *outputTail
	err    error // the reason why it failed; valid once done is closed
}

// launch starts a host binary in the cluster's directory and confinement, at a low priority. Cancelling ctx kills it.
func (p *Opened) launch(ctx context.Context, name string, args ...string) (*program, error) {
	limit := p.confinement.memory()
	output := &outputTail{}
	cmd := exec.CommandContext(ctx, "/bin/sh", append([]string{"-c", gate, name, filepath.Join(programDir, name)},
		args...)...)
	cmd.Dir = p.dir
	cmd.Stdout = output
	cmd.Stderr = output
	cmd.Env = []string{"PATH=" + programDir + ":/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + p.dir,
		// Go does not know the limit of its cgroup, which two servers share. It would let garbage fill that limit.
		fmt.Sprintf("GOMEMLIMIT=%d", limit/5*2)}

	release, err := cmd.StdinPipe()
	if err != nil {
		return nil, inconclusiveError{err}
	}
	defer func() { _ = release.Close() }() // without a line, the gate exits
	exited, err := child.Start(cmd)
	if err != nil {
		return nil, output.explain(name, err, limit)
	}

	running := &program{cmd: cmd, done: make(chan struct{}), output: output}
	go func() {
		defer close(running.done)
		if err := <-exited; err != nil {
			running.err = output.explain(name, err, limit)
		}
	}()

	_ = syscall.Setpriority(syscall.PRIO_PGRP, cmd.Process.Pid, niceness) // best effort
	if err = p.confinement.add(ctx, cmd.Process.Pid); err == nil {
		_, err = io.WriteString(release, "\n")
	}
	if err != nil {
		running.stop()
		return nil, inconclusiveError{err}
	}
	return running, nil
}

// run runs a host binary and waits for it to exit.
func (p *Opened) run(ctx context.Context, name string, args ...string) error {
	running, err := p.launch(ctx, name, args...)
	if err != nil {
		return err
	}
	<-running.done
	return cmp.Or(ctx.Err(), running.err)
}

// start starts a server process of the temporary cluster in the background. The server is meant to run until Close, so
// any exit is sent to p.exited as an error.
func (p *Opened) start(ctx context.Context, name string, args ...string) error {
	running, err := p.launch(context.WithoutCancel(ctx), name, args...)
	if err != nil {
		return err
	}

	p.processes = append(p.processes, running)
	go func() {
		<-running.done
		p.exited <- cmp.Or(running.err, fmt.Errorf("%s exited unexpectedly: %s", name, running.output.last()))
	}()
	return nil
}

// stop kills the process and waits for it to exit. Its data is disposable, and a graceful stop takes seconds.
func (p *program) stop() {
	_ = p.cmd.Process.Kill() // it may have exited already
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
// nothing about the backup. limit is the memory limit of the temporary cluster.
func (w *outputTail) explain(name string, err error, limit limited.Size) error {
	if cannotRun(err) {
		return inconclusiveError{fmt.Errorf("%s is missing on this host or cannot be run (%w); \"kubewright plan\" "+
			"shows how to install it", name, err)}
	}
	switch signalOf(err) {
	case syscall.SIGKILL: // the signal of the out-of-memory killer
		return inconclusiveError{fmt.Errorf("the temporary %s was killed, most likely because it ran out of memory; "+
			"an opened backup is limited to %s on this host, to protect the control plane. Free or add memory, and "+
			"try again", name, limit)}
	case syscall.SIGTERM:
		return inconclusiveError{fmt.Errorf("the temporary %s was stopped (%w); try again", name, err)}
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

// signalOf returns the signal that ended a process, or 0.
func signalOf(err error) syscall.Signal {
	if exit, ran := errors.AsType[*exec.ExitError](err); ran {
		if status, _ := exit.Sys().(syscall.WaitStatus); status.Signaled() {
			return status.Signal()
		}
	}
	return 0
}

// last returns the last lines of the output, joined into one line.
func (w *outputTail) last() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	lines := strings.Split(string(bytes.TrimSpace(w.text)), "\n")
	return strings.Join(lines[max(0, len(lines)-linesShown):], " | ")
}
