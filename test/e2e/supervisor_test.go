package e2e

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// supervisedEnv is set in the process that runs the tests.
const supervisedEnv = "KUBEWRIGHT_E2E_SUPERVISED"

// journalTimeout limits the time for saving the logs of one machine, which the test may have broken on purpose.
const journalTimeout = 30 * time.Second

// setName returns the name of a test's set of machines. The process ID tells it apart from the sets of other runs.
func setName(test string, pid int) string { return fmt.Sprintf("e2e-%s-%d", test, pid) }

// supervise runs the tests in a child process, because a timeout, a crash or a signal ends a test binary without
// running its cleanups. It then removes the child's machines. The error repeats the first failure.
func supervise() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP,
		syscall.SIGQUIT, syscall.SIGPIPE)
	defer stop()

	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, os.Args[0], os.Args[1:]...)
	cmd.Env = append(os.Environ(), supervisedEnv+"=1", "KUBEWRIGHT="+kubewright)
	cmd.Stdout = io.MultiWriter(&log, os.Stdout)
	cmd.Stderr = cmd.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = time.Second // A program that the test started may still hold the pipe.
	if err := cmd.Start(); err != nil {
		return err
	}

	failure := cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // It fails if the test left no program running.
	if cmd.ProcessState.Success() {
		return nil
	}

	dirs, err := filepath.Glob(filepath.Join(machines.DefaultStateDir, setName("*", cmd.Process.Pid)))
	for _, dir := range dirs {
		err = errors.Join(err, tearDown(os.Stdout, filepath.Base(dir), true))
	}
	return errors.Join(err, fmt.Errorf("\n=== FIRST FAILURE\n%s",
		cmp.Or(testlog.FirstFailure(log.Bytes()), cmp.Or(context.Cause(ctx), failure).Error())))
}

// tearDown removes a set of machines. After a failure, it first saves their journals, or keeps the machines for -keep.
func tearDown(out io.Writer, name string, failed bool) error {
	if failed && *keep {
		fmt.Fprintln(out, "the machines were kept: kubewright machines list --set", name)
		return nil
	}
	set, err := machines.Open(machines.Config{Name: name, Program: kubewright})
	if err != nil {
		return err
	}
	defer set.Close()

	if failed {
		if err := saveJournals(out, set); err != nil {
			fmt.Fprintln(out, "some journals were not saved:", err)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), hangs)
	defer cancel()
	return set.Down(ctx)
}

func saveJournals(out io.Writer, set *machines.Set) error {
	list, err := set.List()
	if err != nil || len(list) == 0 {
		return err
	}

	dir, err := filepath.Abs(filepath.Join(*journals, set.Name()))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}

	fmt.Fprintln(out, "saving the machines' journals in", dir)
	for _, m := range list {
		err = errors.Join(err, saveJournal(set, m, dir))
	}
	return err
}

// saveJournal saves a machine's journal and the end of each container's log. It starts a stopped machine to read them.
func saveJournal(set *machines.Set, m machines.Status, dir string) error {
	ctx, cancel := context.WithTimeout(context.Background(), journalTimeout)
	defer cancel()
	if m.State == machines.Stopped {
		if err := set.Start(ctx, m.Name); err != nil {
			return err
		}
	}

	for suffix, command := range map[string]string{
		"-journal.log": "journalctl --utc --output=short-precise --lines=200000",
		"-pods.log":    "tail --verbose --lines=2000 /var/log/pods/*/*/*.log",
	} {
		r, err := set.Run(ctx, m.Name, command)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, m.Name+suffix), []byte(r.Stdout+r.Stderr), 0o644); err != nil {
			return err
		}
	}
	return nil
}
