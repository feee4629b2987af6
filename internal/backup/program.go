package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// programDir is where bundles put binaries on hosts.
const programDir = "/usr/local/bin"

const (
	// niceness gives test processes a lower priority than those that serve the cluster.
	niceness = 10
	// endTime is how long a program may take to end by itself.
	endTime = 20 * time.Second
)

// command is a program of the host that ends with this process, and what it says.
func command(ctx context.Context, dir, name string, args ...string) (*exec.Cmd, *lastWords) {
	said := &lastWords{}
	c := exec.CommandContext(ctx, filepath.Join(programDir, name), args...)
	c.Dir, c.Stdout, c.Stderr = dir, said, said
	c.Env = []string{"PATH=" + programDir + ":/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + dir}
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return c, said
}

// runProgram runs one to its end.
func runProgram(ctx context.Context, dir, name string, args ...string) error {
	c, said := command(ctx, dir, name, args...)
	if err := c.Run(); err != nil {
		return said.explain(name, err)
	}
	return nil
}

// program is one that runs.
type program struct {
	cmd  *exec.Cmd
	done chan struct{} // closed when it has ended
}

// start starts a program that serves.
func (p *Past) start(name string, args ...string) error {
	c, said := command(context.Background(), p.dir, name, args...)
	if err := c.Start(); err != nil {
		return fmt.Errorf("starting %s: %w", name, err)
	}
	_ = syscall.Setpriority(syscall.PRIO_PGRP, c.Process.Pid, niceness) // it works without
	running := &program{cmd: c, done: make(chan struct{})}
	p.processes = append(p.processes, running)
	go func() {
		defer close(running.done)
		err := c.Wait()
		if err == nil {
			err = errors.New("it ended")
		}
		p.ended <- said.explain(name, err)
	}()
	return nil
}

// end has it end, and waits for that.
func (p *program) end() {
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	timer := time.AfterFunc(endTime, func() { _ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) })
	defer timer.Stop()
	<-p.done
}

// lastWords keeps the end of what a program says.
type lastWords struct {
	mu   sync.Mutex
	text []byte
}

const (
	wordsKept  = 16 << 10 // bytes
	linesShown = 3
)

func (w *lastWords) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.text = append(w.text, b...)
	if over := len(w.text) - wordsKept; over > 0 {
		w.text = append(w.text[:0], w.text[over:]...)
	}
	return len(b), nil
}

func (w *lastWords) explain(name string, err error) error {
	return fmt.Errorf("%s failed (%w): %s", name, err, w.last())
}

// last are the last lines.
func (w *lastWords) last() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	lines := strings.Split(string(bytes.TrimSpace(w.text)), "\n")
	return strings.Join(lines[max(0, len(lines)-linesShown):], " | ")
}
