package local

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestLocalExec(t *testing.T) {
	t.Setenv("LC_ALL", "de_DE.UTF-8")
	t.Setenv("PATH", "/nowhere")
	script := resource.Command{Name: "sh", Args: []string{"-c", `cat; echo "$LC_ALL $X" >&2; exit 3`},
		Env: []string{"X=y"}, Stdin: strings.NewReader("in")}
	o, err := Exec{}.Run(t.Context(), script)
	if err != nil || o != (resource.Output{Stdout: "in", Stderr: "C y\n", Code: 3}) {
		t.Errorf("Run(%q) = %+v, %v; want stdout in, stderr C y, and exit code 3", script.Args, o, err)
	}
	if o, err := (Exec{}).Run(t.Context(), resource.Command{Name: "sh",
		Args: []string{"-c", "kill -9 $$"}}); err != nil || o.Code != 137 {
		t.Errorf("killed: %+v, %v", o, err)
	}

	for _, name := range []string{"no-such-program", "/no/such/program"} {
		if _, err := (Exec{}).Run(t.Context(), resource.Command{Name: name}); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestLocalExecKillsChildren cancels the context while a program waits for its child.
func TestLocalExecKillsChildren(t *testing.T) {
	pidFile := filepath.Join(t.TempDir(), "pid")
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()

	_, err := Exec{}.Run(ctx, resource.Command{Name: "sh", Args: []string{"-c", `sleep 600 & echo $! > "$0"; wait`,
		pidFile}})
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("Run() of a command that outlasts its context = %v; want context.DeadlineExceeded", err)
	}

	b, err := os.ReadFile(pidFile)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil {
		t.Fatal(err)
	}

	child, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return // the child has already exited and was reaped
	}
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(child)

	// The child was signaled and must exit soon.
	if n, err := unix.Poll([]unix.PollFd{{Fd: int32(child), Events: unix.POLLIN}}, 5000); err != nil || n == 0 {
		t.Errorf("the child still runs: %v", err)
	}
}
