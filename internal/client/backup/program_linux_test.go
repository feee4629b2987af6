package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// A backup is not recorded as bad because a binary is missing or is killed, but it is if a binary rejects it.
func TestMissingProgramIsInconclusive(t *testing.T) {
	for script, want := range map[string]bool{
		"": true, "exit 127": true, "exec /etc/passwd": true, "kill -KILL $$": true, "kill -TERM $$": true,
		"exit 1": false, "kill -SEGV $$": false,
	} {
		dir := t.TempDir()
		if script != "" {
			if err := os.WriteFile(dir+"/kube-apiserver", []byte("#!/bin/sh\n"+script), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		name := noError(filepath.Rel(programDir, dir+"/kube-apiserver"))
		p := &Opened{dir: dir, exited: make(chan error, 1), confinement: fakeConfinement{}}
		served := p.start(t.Context(), name)
		if served == nil {
			served = p.Wait(t.Context())
		}

		for _, err := range []error{served, p.run(t.Context(), name)} {
			if err == nil || errors.As(err, &inconclusiveError{}) != want {
				t.Errorf("with the script %q: %v; want inconclusive: %v", script, err, want)
			}
		}
	}
}

// The agent ends threads when it tests a Pod's network, and may do so while it tests a backup.
func TestServerOutlivesTheThreadOfItsCaller(t *testing.T) {
	dir := t.TempDir()
	const script = "#!/bin/sh\nwhile [ -e \"$1\" ]; do sleep 0.01; done\necho survived\n"
	if err := os.WriteFile(dir+"/etcd", []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}

	p := &Opened{dir: dir, exited: make(chan error, 1), confinement: fakeConfinement{}}
	started := make(chan error)
	var startAndEndThread func()
	startAndEndThread = func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() { // the main thread never ends, so occupy it
			defer runtime.UnlockOSThread()
			go startAndEndThread()
			<-t.Context().Done()
			return
		}
		started <- p.start(t.Context(), noError(filepath.Rel(programDir, dir+"/etcd")),
			fmt.Sprintf("/proc/%d/task/%d", unix.Getpid(), unix.Gettid()))
	}

	go startAndEndThread()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	if err := p.Wait(t.Context()); !strings.Contains(err.Error(), "survived") {
		t.Error(err)
	}
}

// fakeConfinement limits nothing, and fails to add processes with its error.
type fakeConfinement struct{ err error }

func (f fakeConfinement) add(context.Context, int) error { return f.err }
func (fakeConfinement) memory() limited.Size             { return 700 * limited.MiB }
func (fakeConfinement) close()                           {}

// openedWithScript returns a temporary cluster without processes, and the name under which it runs a shell script.
func openedWithScript(t *testing.T, c confinement, script string) (p *Opened, name string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/etcd", []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	name = noError(filepath.Rel(programDir, dir+"/etcd"))
	return &Opened{dir: dir, exited: make(chan error, 1), confinement: c}, name
}

func TestProgramDoesNotRunWithoutItsLimits(t *testing.T) {
	refused := errors.New("no cgroup")
	p, name := openedWithScript(t, fakeConfinement{refused}, "touch ran")
	if err := p.run(t.Context(), name); !errors.Is(err, refused) || !errors.As(err, &inconclusiveError{}) {
		t.Errorf("run() = %v; want %v as an inconclusive error", err, refused)
	}
	if _, err := os.Stat(p.dir + "/ran"); err == nil {
		t.Error("the program ran although it could not be confined")
	}
}

func TestProgramIsTheFirstVictimOfMemoryPressure(t *testing.T) {
	p, name := openedWithScript(t, fakeConfinement{}, `test "$(cat /proc/self/oom_score_adj)" = 1000`)
	if err := p.run(t.Context(), name); err != nil {
		t.Errorf("oom_score_adj is not 1000: %v", err)
	}
}

func TestUseReportsTheMemoryLimitOfAKilledServer(t *testing.T) {
	p, name := openedWithScript(t, fakeConfinement{}, "kill -KILL $$")
	if err := p.start(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	err := p.Use(t.Context(), func(ctx context.Context) error {
		<-ctx.Done() // like a request to an API server whose etcd is gone
		return ctx.Err()
	})
	if !errors.As(err, &inconclusiveError{}) || !strings.Contains(err.Error(), "700 MiB") {
		t.Errorf("Use() = %v; want an inconclusive error with the limit", err)
	}
}
