package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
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
		p := &Opened{dir: dir, exited: make(chan error, 1)}
		served := p.start(name)
		if served == nil {
			served = p.Wait(t.Context())
		}

		for _, err := range []error{served, runProgram(t.Context(), dir, name)} {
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

	p := &Opened{dir: dir, exited: make(chan error, 1)}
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
		started <- p.start(noError(filepath.Rel(programDir, dir+"/etcd")),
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
