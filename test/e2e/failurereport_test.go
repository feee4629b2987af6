package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/kubewright/kubewright/internal/machines"
)

// endingEnv makes TestFailureIsReported act as the failing test, and selects how it ends.
const endingEnv = "KUBEWRIGHT_E2E_ENDING"

// TestFailureIsReported runs a test that fails, one that times out, and one that is interrupted.
func TestFailureIsReported(t *testing.T) {
	if ending := os.Getenv(endingEnv); ending != "" {
		endBadly(t, ending)
		return
	}

	// The first case also builds the root file system, which takes longer than the timeout of the second.
	for _, c := range []struct{ ending, timeout, want string }{
		{"failure", "20m", "the first fault"},
		{"timeout", "20s", "test timed out after 20s"},
		{"interrupt", "20m", "interrupt"},
	} {
		t.Run(c.ending, func(t *testing.T) {
			t.Setenv(endingEnv, c.ending)
			t.Setenv(supervisedEnv, "")
			dir := t.TempDir()
			r := run(t, os.Args[0], "-test.v", "-test.run=^TestFailureIsReported$", "-test.timeout="+c.timeout,
				"-journals="+dir)
			_, repeated, _ := strings.Cut(r.stderr, "=== FIRST FAILURE\n")
			if r.code != 1 || !strings.Contains(repeated, c.want) || strings.Contains(repeated, "second fault") {
				t.Errorf("want exit code 1 and a log that ends with %q, got %+v", c.want, r)
			}

			sets, err := os.ReadDir(dir)
			if err != nil || len(sets) != 1 {
				t.Fatalf("the journals of %d sets were saved: %v\n%s", len(sets), err, r.stdout)
			}
			mentions(t, must(t, "cat", filepath.Join(dir, sets[0].Name(), "m1-journal.log")), "a clue")
			if _, err := os.Stat(filepath.Join(machines.DefaultStateDir, sets[0].Name())); !os.IsNotExist(err) {
				t.Errorf("the set %s was not removed: %v", sets[0].Name(), err)
			}
		})
	}
}

func endBadly(t *testing.T, ending string) {
	f := newFixture(t, ending)
	f.machines(t, "up", "--count", "1")
	f.on(t, "m1", "logger a clue && journalctl --sync")
	switch ending {
	case "failure":
		f.machines(t, "kill", "m1")
		t.Error("the first fault")
		t.Fatal("the second fault")
	case "interrupt":
		if err := syscall.Kill(os.Getppid(), syscall.SIGINT); err != nil {
			t.Fatal(err)
		}
	}

	f.on(t, "m1", "sleep infinity")
}
