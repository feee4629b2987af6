package child

import (
	"errors"
	"io/fs"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

func TestRunReturnsTheExitCode(t *testing.T) {
	err := Run(exec.Command("sh", "-c", "exit 3"))
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 3 {
		t.Errorf("Run(exit 3) = %v; want exit code 3", err)
	}
}

func TestRunReportsAMissingProgram(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	if err := Run(exec.Command(missing)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Run(%s) = %v; want %v", missing, err, fs.ErrNotExist)
	}
}

func TestChildLeadsItsOwnProcessGroup(t *testing.T) {
	cmd := exec.Command("sleep", "60")
	exited, err := Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		if err := <-exited; err == nil {
			t.Error("the killed child exited without an error")
		}
	}()

	pid := cmd.Process.Pid
	if group, err := syscall.Getpgid(pid); err != nil || group != pid {
		t.Errorf("Getpgid(%d) = %d, %v; want %[1]d", pid, group, err)
	}
}
