package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
)

// TestDrawRun checks that a run's timeline is written to a file with mode 0600, or to standard output.
func TestDrawRun(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_STATE_HOME", dir)
	runs, err := runsDir()
	if err != nil {
		t.Fatal(err)
	}

	for _, id := range []string{"20260301-120000-aaaaaa", "20260302-120000-bbbbbb"} {
		j, err := journal.Create(runs, id)
		if err != nil {
			t.Fatal(err)
		}
		j.Record(event.Event{Time: time.Now(), Kind: event.RunStarted, Message: "apply " + id})
		j.Record(event.Event{Time: time.Now(), Kind: event.RunDone})
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
	}

	out, err := runCLI("runs", "show", "--out", "-")
	if err != nil || !strings.HasPrefix(out, "<!doctype html>") ||
		!strings.Contains(out, "apply 20260302-120000-bbbbbb") {
		t.Errorf("standard output is %.100q, %v", out, err)
	}

	file := filepath.Join(dir, "run.html")
	out, err = runCLI("runs", "show", "20260301-120000-aaaaaa", "--out", file)
	if want := "Wrote " + file + ", the timeline of run 20260301-120000-aaaaaa. Open it in a browser.\n"; err != nil ||
		out != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}

	written, err := os.ReadFile(file)
	if err != nil || !strings.Contains(string(written), "apply 20260301-120000-aaaaaa") {
		t.Errorf("the file contains %.100q, %v", written, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file has the mode %v, %v", info.Mode(), err)
	}

	if _, err := runCLI("runs", "show", "--out", "-", "--output", "json"); exitCode(err) != exitUsage {
		t.Errorf("as HTML and JSON: %v", err)
	}
	if _, err := runCLI("runs", "show", "--out", filepath.Join(dir, "none", "run.html")); err == nil ||
		!strings.Contains(err.Error(), "writing the timeline of run 20260302-120000-bbbbbb") {
		t.Errorf("writing to a missing directory: %v", err)
	}
}
