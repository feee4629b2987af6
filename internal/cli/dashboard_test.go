package cli

import (
	"bufio"
	"context"
	"errors"
	"html"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestDashboardFlags(t *testing.T) {
	c := newMemoryCluster(t)
	for line, want := range map[string]string{
		"--interval 999ms":    "at least 1s",
		"--plan-interval 0":   "at least 1m",
		"--port 65536":        "--port",
		"--out a --port 8080": "--port cannot be used with --out",
		"none.yaml":           "none.yaml",
	} {
		if out, code := c.run("dashboard " + line); code != exitUsage || !strings.Contains(out, want) {
			t.Errorf("dashboard %s exits with %d; want %d and %q:\n%s", line, code, exitUsage, want, out)
		}
	}
}

func TestDashboardFileIsPrivateAndHasNoSecret(t *testing.T) {
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	f := writeSecretFixture(t, fromFile)
	c.mustRun(t, "apply --yes")
	c.findings = []plan.Finding{{Severity: plan.Risky, Message: "the registry rejects " + strings.Join(f.known, " ")}}

	c.mustRun(t, "dashboard --out page.html")
	page, err := os.ReadFile("page.html")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"2. apply prod", "webhook-secret: ", "the registry rejects", "srcdoc="} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	f.hasNoSecret("the page", html.UnescapeString(string(page)))
	if info, err := os.Stat("page.html"); err != nil || info.Mode() != 0o600 {
		t.Errorf("Stat(page.html) = %v, %v; want the mode 0600", info, err)
	}
}

// freezableStream delays what a host sends while frozen is locked, like a network that drops packets.
type freezableStream struct {
	io.ReadWriteCloser
	frozen *sync.RWMutex
}

func (s freezableStream) Read(p []byte) (int, error) {
	n, err := s.ReadWriteCloser.Read(p)
	s.frozen.RLock()
	defer s.frozen.RUnlock()
	return n, err
}

// startDashboard runs the command until the test ends, and returns a function that waits for a text in the page.
func startDashboard(t *testing.T, deps dependencies) (waitFor func(text string)) {
	t.Helper()
	output, stdout := io.Pipe()
	root := newRoot(deps)
	root.SetArgs([]string{"dashboard"})
	root.SetOut(stdout)
	root.SetErr(io.Discard)
	var command sync.WaitGroup
	command.Go(func() {
		if err := errors.Join(runFiltered(t.Context(), root), stdout.Close()); err != nil {
			t.Errorf("the dashboard ends with %v", err)
		}
	})
	t.Cleanup(command.Wait)

	url := ""
	for lines := bufio.NewScanner(output); url == "" && lines.Scan(); {
		if line := strings.TrimSpace(lines.Text()); strings.HasPrefix(line, "http://") {
			url = line
		}
	}
	command.Go(func() { _, _ = io.Copy(io.Discard, output) })

	return func(text string) {
		t.Helper()
		var page []byte
		for start := time.Now(); !strings.Contains(string(page), text); time.Sleep(50 * time.Millisecond) {
			response, err := http.Get(url)
			if err == nil {
				page, err = io.ReadAll(response.Body)
				err = errors.Join(err, response.Body.Close())
			}
			if err != nil || time.Since(start) > 2*time.Minute {
				_, body, _ := strings.Cut(string(page), "<main>")
				t.Fatalf("waiting for %q: %v; the page is:\n%s", text, err, body)
			}
		}
	}
}

func TestDashboardStaysCurrentWhileThePlanHangs(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	c := newMemoryCluster(t)
	c.mustRun(t, "apply --yes")
	var frozen sync.RWMutex
	var planning atomic.Bool
	waitFor := startDashboard(t, dependencies{
		components: func(*bundle.Bundle) all.Components {
			planning.Store(true)
			<-t.Context().Done()
			return func(all.Input) ([]plan.Step, []plan.Finding) { return nil, nil }
		},
		connect: func(ctx context.Context, h v1alpha1.Host, progress func(string)) (io.ReadWriteCloser, error) {
			stream, err := c.connect(ctx, h, progress)
			return freezableStream{stream, &frozen}, err
		},
	})
	waitFor("1. apply prod")

	func() {
		frozen.Lock()
		defer frozen.Unlock()
		waitFor("the host has stopped responding")
	}()

	c.editFile(t, "hosts:", "nonsense: true\nhosts:")
	waitFor("The cluster file cannot be used")
	c.editFile(t, "nonsense: true\n", "")
	c.editFile(t, "192.0.2.11", "192.0.2.77")
	waitFor("192.0.2.77")
	waitFor("Not read yet")
	if !planning.Load() {
		t.Error("the dashboard has not started a plan")
	}
}
