package remote

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func execOn(hosts string, command ...string) Exec {
	return Exec{Cluster: "prod", Hosts: hostsNamed(hosts), Command: command, Parallel: 1, Timeout: time.Minute}
}

func noProgress(int) {}

func summarize(r Result) string {
	var groups []string
	for _, g := range r.Groups {
		groups = append(groups, fmt.Sprintf("%s %s %d %s|%s", g.Hosts, g.Status, g.ExitCode, g.Stdout, g.Stderr))
	}
	return strings.Join(groups, ", ")
}

func TestExecGroupsEqualOutcomes(t *testing.T) {
	slow := execOn("a", "sleep 60")
	slow.Timeout = time.Millisecond
	for want, e := range map[string]Exec{
		"[a b] succeeded 0 x|y":                      execOn("a b", "cat; printf x; printf y >&2"),
		"[a] succeeded 0 $HOST  ;|":                  execOn("a", "printf", "%s", "$HOST  ;"),
		"[c] succeeded 0 |, [a b] failed 3 |":        execOn("a b c", "test $HOST = c || exit 3"),
		"[a] succeeded 0 |, [down] unreachable -1 |": execOn("down a", "true"),
		"[a] failed 137 |":                           execOn("a", "kill -9 $$"),
		"[a] timeout -1 |":                           slow,
	} {
		if got := summarize(e.Run(t.Context(), inMemory(t), noProgress)); got != want {
			t.Errorf("%q: got %s, want %s", e.Command, got, want)
		}
	}
}

func TestExecDoesNotRunInAnotherCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	r := execOn("foreign a", "echo $HOST >>ran").Run(t.Context(), inMemory(t), noProgress)
	ran, err := os.ReadFile("ran")
	noError(t, err)
	if string(ran) != "a\n" || r.Succeeded() || summarize(r) != "[a] succeeded 0 |, [foreign] refused -1 |" {
		t.Errorf("the command ran on %q: %+v", ran, r)
	}
}

func TestExecKeepsAShareOfTheOutputButComparesAll(t *testing.T) {
	for total, keep := range map[int]int{2: maxHostOutput, 5000: maxTotalOutput / 5000} {
		e := execOn("a b"+strings.Repeat(" down", total-2), "printf $HOST; head -c 2000000 /dev/zero; printf end")
		groups := e.Run(t.Context(), inMemory(t), noProgress).Groups
		if g := groups[0]; len(g.Hosts) != 1 || len(g.Stdout) != keep || !strings.HasSuffix(g.Stdout, "end") ||
			g.OmittedBytes != int64(2000004-keep) {
			t.Errorf("of %d hosts, %d keep %d bytes and omit %d: %s", total, len(g.Hosts), len(g.Stdout),
				g.OmittedBytes, g.Error)
		}
	}
}

func TestExecLimitsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		e := execOn(strings.Repeat("silent ", 10), "true")
		connect := inMemory(t)
		e.Parallel = 3
		var attempts atomic.Int32
		go func() {
			synctest.Wait()
			cancel()
		}()

		r := e.Run(ctx, func(ctx context.Context, h v1alpha1.Host, _ func(string)) (io.ReadWriteCloser, error) {
			attempts.Add(1)
			return connect(ctx, h, nil)
		}, noProgress)
		if attempts.Load() != 3 || len(r.Groups) != 1 || r.Groups[0].Status != Skipped {
			t.Errorf("%d connections were attempted, want 3: %s", attempts.Load(), summarize(r))
		}
	})
}

func TestInterruptKillsTheCommandAndItsChildren(t *testing.T) {
	fifo := filepath.Join(t.TempDir(), "fifo")
	noError(t, syscall.Mkfifo(fifo, 0o600))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	written := make(chan string, 1)
	go func() {
		// Opening waits until the child has started, and reading until it has exited.
		file, err := os.Open(fifo)
		cancel()
		content, _ := io.ReadAll(file)
		_ = file.Close()
		written <- fmt.Sprintf("%q, %v", content, err)
	}()

	r := execOn("a b", "(sleep 20; echo survived) >'"+fifo+"' & wait").Run(ctx, inMemory(t), noProgress)
	if got, want := summarize(r), "[a] interrupted -1 |, [b] skipped -1 |"; got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	if got := <-written; got != `"", <nil>` {
		t.Errorf("the child wrote %s", got)
	}
}
