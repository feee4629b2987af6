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
	"strings"
	"syscall"
	"time"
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
	// journals is an absolute path outside the clone, which is removed after the run.
	journals string
	setups   map[string]string
	// setupResults remembers the setups that have run, so that each runs once.
	setupResults map[string]error
}

// newCheckout clones HEAD into a temporary directory, which the caller must remove. The map setups holds the shell
// command of each setup by name.
func newCheckout(ctx context.Context, repo repository, setups map[string]string) (*checkout, error) {
	journals, err := filepath.Abs(repo.path(journalDir))
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", "kubewright-long-")
	if err != nil {
		return nil, err
	}
	c := &checkout{dir: dir, journals: journals, setups: setups, setupResults: map[string]error{}}
	if c.commit, err = repo.cloneHead(ctx, dir); err != nil {
		return nil, errors.Join(err, c.remove())
	}
	return c, nil
}

func (c *checkout) remove() error { return os.RemoveAll(c.dir) }

// run runs a test after its setups, and fails unless the output shows that the test really ran. The duration excludes
// the setups.
func (c *checkout) run(ctx context.Context, t test, log io.Writer) (time.Duration, error) {
	needs := t.setups()
	program := "bin/kubewright-quick"
	switch {
	case t.Run != "": // a shell command needs only the setups that the catalog lists
	case t.RealTimes: // the test needs the program with the released timings
		needs = slices.Concat([]string{e2eSetup, programSetup}, needs)
		program = "bin/kubewright"
	default:
		needs = slices.Concat([]string{e2eSetup, quickProgramSetup}, needs)
	}
	for _, name := range needs {
		if err := c.setUp(ctx, name, log); err != nil {
			return 0, fmt.Errorf("setup %s failed: %w", name, err)
		}
	}

	// The extra minute lets the test binary report its own timeout first.
	ctx, cancel := context.WithTimeout(ctx, t.Timeout+time.Minute)
	defer cancel()
	start := time.Now()
	var output strings.Builder
	log = io.MultiWriter(log, &output)
	var err error
	if t.Run != "" {
		err = c.command(ctx, log, "sh", "-ec", t.Run).Run()
	} else {
		err = c.runEndToEnd(ctx, t, filepath.Join(c.dir, program), log)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("timed out after %s", t.Timeout)
	}
	if err == nil {
		err = checkEvidence(t, output.String())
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

// runEndToEnd runs a function of test/e2e.
func (c *checkout) runEndToEnd(ctx context.Context, t test, program string, log io.Writer) error {
	cmd := c.command(ctx, log, filepath.Join(c.dir, "bin", "e2e.test"), "-test.v", "-test.run=^"+t.Name+"$",
		"-test.timeout="+t.Timeout.String(), "-journals="+c.journals)
	cmd.Dir = filepath.Join(c.dir, "test", "e2e")
	cmd.Env = append(os.Environ(), "KUBEWRIGHT="+program)
	// On this signal, the test binary stops its programs and removes its machines.
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = cleanupTimeout
	return cmd.Run()
}

// command returns a command that is killed with all its children when the context ends.
func (c *checkout) command(ctx context.Context, log io.Writer, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = c.dir
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = cleanupTimeout // a process that was left behind may keep the output open
	return cmd
}
