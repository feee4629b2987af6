package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
)

// The setups that every end-to-end test needs. They build bin/e2e.test and one of the two programs.
const (
	e2eSetup          = "e2e"
	programSetup      = "program"
	quickProgramSetup = "quick-program"

	cleanupTimeout = 5 * time.Minute
)

// checkout is a temporary clone in which tests run.
type checkout struct {
	dir, commit string
	setups      map[string]string
	// setupResults remembers the setups that have run, so that each runs once.
	setupResults map[string]error
}

func newCheckout(ctx context.Context, repo repository, setups map[string]string) (*checkout, error) {
	dir, err := os.MkdirTemp("", "kubewright-long-")
	if err != nil {
		return nil, err
	}
	c := &checkout{dir: dir, setups: setups, setupResults: map[string]error{}}
	if c.commit, err = repo.cloneHead(ctx, dir); err != nil {
		return nil, errors.Join(err, c.remove())
	}
	return c, nil
}

func (c *checkout) remove() error { return os.RemoveAll(c.dir) }

// run runs a test after its setups. The duration excludes the setups.
func (c *checkout) run(ctx context.Context, t test, log io.Writer) (time.Duration, error) {
	needs, program := t.Needs, "bin/kubewright-quick"
	switch {
	case t.Run != "":
	case t.RealTimes:
		needs, program = slices.Concat([]string{e2eSetup, programSetup}, needs), "bin/kubewright"
	default:
		needs = slices.Concat([]string{e2eSetup, quickProgramSetup}, needs)
	}
	for _, name := range needs {
		if err := c.setUp(ctx, name, log); err != nil {
			return 0, fmt.Errorf("setup %s failed: %w", name, err)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, t.Timeout+time.Minute)
	defer cancel()
	start := time.Now()
	var err error
	if t.Run != "" {
		err = c.command(ctx, log, "sh", "-ec", t.Run).Run()
	} else {
		err = c.runEndToEnd(ctx, t, filepath.Join(c.dir, program), log)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("timed out after %s", t.Timeout)
	}
	return time.Since(start), err
}

func (c *checkout) setUp(ctx context.Context, name string, log io.Writer) error {
	err, done := c.setupResults[name]
	if !done {
		fmt.Fprintln(log, "=== SETUP", name)
		err = c.command(ctx, log, "sh", "-ec", c.setups[name]).Run()
		c.setupResults[name] = err
	}
	return err
}

// runEndToEnd runs a function of test/e2e, and then removes the machines that a killed test has left behind.
func (c *checkout) runEndToEnd(ctx context.Context, t test, program string, log io.Writer) error {
	cmd := c.command(ctx, log, filepath.Join(c.dir, "bin", "e2e.test"), "-test.v", "-test.run=^"+t.Name+"$",
		"-test.timeout="+t.Timeout.String())
	cmd.Dir, cmd.Env = filepath.Join(c.dir, "test", "e2e"), append(os.Environ(), "KUBEWRIGHT="+program)
	if err := cmd.Start(); err != nil {
		return err
	}
	failure := cmd.Wait()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	// A test puts its process ID into the names of its sets, so these belong to no other run.
	sets, err := filepath.Glob(filepath.Join(machines.DefaultStateDir, "e2e-*-"+strconv.Itoa(cmd.Process.Pid)))
	for _, set := range sets {
		down := c.command(ctx, log, program, "machines", "down", "--all", "--set", filepath.Base(set))
		if downErr := down.Run(); downErr != nil {
			err = errors.Join(err, fmt.Errorf("removing the machines of set %s: %w", filepath.Base(set), downErr))
		}
	}
	return errors.Join(failure, err)
}

// command returns a command that is killed with all its children when the context ends.
func (c *checkout) command(ctx context.Context, log io.Writer, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}
